package cluster

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"syscall"
	"time"
)

// testNet is an in-memory network with virtual time. Each direction of a connection is an ordered stream. A partition
// between two hosts holds the bytes back, as TCP does, until the partition heals or the connection is reset.
type testNet struct {
	now         time.Duration
	rand        *rand.Rand
	delay       time.Duration
	rate        int                  // bytes per second in each direction of a connection; 0: unlimited
	bufferBytes int                  // the buffer size of a connection in bytes; 0: testSocketBuffer
	hosts       map[string]*testHost // by bus address
	partitions  map[[2]string]bool
	dials       []*testDial
	// dialsBlockedUntil maps a host to the time before which none of its dials completes.
	dialsBlockedUntil map[string]time.Duration
	socks             []*testSocket
	// rateFrom and rateTo replace rate for the bytes that a host sends or receives.
	rateFrom, rateTo map[string]int
	delayFrom        map[string]time.Duration // is added to delay for the bytes that a host sends
}

type testHost struct {
	name   string
	accept func(s *testSocket)
}

type testDial struct {
	from, to string
	at       time.Duration
	done     func(s *testSocket, err error)
}

type testSocket struct {
	net        *testNet
	host, peer string
	other      *testSocket
	arriving   []bytesInFlight
	readable   []byte
	eof, reset bool
	closed     bool
	wantWrite  bool
	link       *Link
	busyUntil  time.Duration // with a rate limit, the time when all bytes written so far have been sent
}

type bytesInFlight struct {
	arrivesAt time.Duration
	b         []byte
}

const testSocketBuffer = 1 << 20

func newTestNet(seed uint64) *testNet {
	return &testNet{rand: rand.New(rand.NewPCG(seed, 77)), delay: time.Millisecond, hosts: map[string]*testHost{},
		partitions: map[[2]string]bool{}}
}

func hostPair(a, b string) [2]string {
	if a > b {
		a, b = b, a
	}
	return [2]string{a, b}
}

func (t *testNet) partition(a, b string) { t.partitions[hostPair(a, b)] = true }
func (t *testNet) heal(a, b string)      { delete(t.partitions, hostPair(a, b)) }

// resetConnectionsOf resets all connections of a host, as the kernel does when a process ends.
func (t *testNet) resetConnectionsOf(host string) {
	delete(t.hosts, host)
	for _, s := range t.socks {
		if s.host == host && !s.closed {
			s.closed = true
			s.other.reset = true
		}
	}
	for _, d := range t.dials {
		if d.from == host {
			d.done = nil
		}
	}
}

func (t *testNet) dial(from, to string, done func(*testSocket, error)) {
	t.dials = append(t.dials, &testDial{from, to, max(t.now+t.delay, t.dialsBlockedUntil[from]), done})
}

// deliver completes the dials and delivers the bytes that are due. It returns the sockets that have an event, in order.
func (t *testNet) deliver() (news []*testSocket) {
	var later []*testDial
	due := t.dials
	t.dials = nil
	for _, d := range due {
		h := t.hosts[d.to]
		switch {
		case d.done == nil:
		case d.at > t.now || t.partitions[hostPair(d.from, d.to)]:
			later = append(later, d)
		case h == nil:
			d.done(nil, fmt.Errorf("dial %s: %w", d.to, syscall.ECONNREFUSED))
		default:
			a := &testSocket{net: t, host: d.from, peer: d.to}
			b := &testSocket{net: t, host: d.to, peer: d.from, other: a}
			a.other = b
			t.socks = append(t.socks, a, b)
			h.accept(b)
			d.done(a, nil)
		}
	}
	t.dials = append(t.dials, later...)
	live := t.socks[:0]
	for _, s := range t.socks {
		if s.closed {
			continue
		}
		live = append(live, s)
		if t.partitions[hostPair(s.host, s.peer)] && !s.reset {
			continue
		}
		for len(s.arriving) > 0 && s.arriving[0].arrivesAt <= t.now {
			s.readable = append(s.readable, s.arriving[0].b...)
			s.arriving = s.arriving[1:]
		}
		if len(s.readable) > 0 || s.reset || s.eof && len(s.arriving) == 0 || s.wantWrite && s.other.freeBytes() > 0 {
			news = append(news, s)
		}
	}
	t.socks = live
	return news
}

func (s *testSocket) freeBytes() int {
	n := cmp.Or(s.net.bufferBytes, testSocketBuffer) - len(s.readable)
	for _, a := range s.arriving {
		n -= len(a.b)
	}
	return max(n, 0)
}

func (s *testSocket) Read(p []byte) (int, error) {
	switch {
	case s.closed:
		return 0, io.ErrClosedPipe
	case s.reset:
		return 0, syscall.ECONNRESET
	}
	n := copy(p, s.readable)
	s.readable = s.readable[n:]
	if n == 0 && s.eof && len(s.arriving) == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func (s *testSocket) Write(p []byte) (int, error) {
	switch {
	case s.closed:
		return 0, io.ErrClosedPipe
	case s.reset:
		return 0, syscall.ECONNRESET
	}
	n := min(len(p), s.other.freeBytes())
	if n > 0 {
		at := s.net.now + s.net.delay
		if rate := cmp.Or(s.net.rateFrom[s.host], s.net.rateTo[s.peer], s.net.rate); rate > 0 {
			s.busyUntil = max(s.busyUntil, s.net.now) + time.Duration(n)*time.Second/time.Duration(rate)
			at = s.busyUntil + s.net.delay
		}
		at += s.net.delayFrom[s.host]
		s.other.arriving = append(s.other.arriving, bytesInFlight{at, append([]byte(nil), p[:n]...)})
	}
	return n, nil
}

func (s *testSocket) Close() error {
	if !s.closed {
		s.closed = true
		s.other.eof = true
	}
	return nil
}

func (s *testSocket) WantWrite(v bool)       { s.wantWrite = v }
func (s *testSocket) RemoteAddr() string     { return s.peer }
func (s *testSocket) SetKeepAlive(int) error { return nil }
