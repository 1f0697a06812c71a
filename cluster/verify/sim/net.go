package sim

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

// network connects the processes. A connection is two ordered streams of bytes, as in
// TCP: within one, nothing is lost, duplicated or out of order. The network can stall it
// (nothing arrives until the path is healed), slow it down, or break it, also in the middle
// of a frame.
type network struct {
	w       *world
	rand    *rand.Rand
	paths   [][]*path  // indexed by sending machine, then by receiving machine
	sockets []*socket  // open sockets, in the order of their creation
	dials   []*dialing // connection attempts in progress

	peerLossAt time.Duration // when a connection between two nodes last ended
}

// path holds the faults of one direction of the network between two machines.
type path struct {
	stalls    int // number of active faults that block delivery
	slow      time.Duration
	bytesPerS int64 // bandwidth limit; 0 means unlimited
	segments  bool  // writes are split into small packets, so a large frame arrives gradually

	distance time.Duration // the constant delay between two sites, which is no fault

	closedAt time.Duration // when the sending machine last closed a connection to the other node
}

// dialing is a connection being made. It waits while a path is stalled or the
// machine is off, until it times out.
type dialing struct {
	from, to   *proc
	generation int
	accept     func(s *socket) socketHandler            // called at the accepting process
	done       func(s *socket, err error) socketHandler // called at the dialing process with the result
	ended      bool
}

// socketHandler handles the events of a socket. A connection callback rejects the socket by returning a nil handler.
type socketHandler interface {
	Readable()
	Writable()
	Closed()
}

const (
	dialTimeout  = time.Second
	segmentBytes = 1460
)

func newNetwork(w *world) *network {
	return &network{w: w, rand: w.rng("network", 0)}
}

func (n *network) path(from, to *proc) *path {
	for len(n.paths) <= from.i {
		n.paths = append(n.paths, nil)
	}
	for len(n.paths[from.i]) <= to.i {
		n.paths[from.i] = append(n.paths[from.i], &path{})
	}
	return n.paths[from.i][to.i]
}

func (p *path) isSlow() bool { return p.slow > 0 || p.bytesPerS > 0 }

// transmissionTime returns how long the given number of bytes occupies the path.
func (p *path) transmissionTime(size int) time.Duration {
	if p.bytesPerS == 0 {
		return 0
	}
	return time.Duration(int64(size) * int64(time.Second) / p.bytesPerS)
}

// areGood reports whether the paths between a machine and some others have no fault in either direction.
func (n *network) areGood(p *proc, others ...*proc) bool {
	return !slices.ContainsFunc(others, func(o *proc) bool {
		out, in := n.path(p, o), n.path(o, p)
		return out.stalls+in.stalls > 0 || out.isSlow() || in.isSlow()
	})
}

// roundTrip returns the time that the faults between two machines add to a round trip at this moment: the mean of the
// random delays, and the longest queue of a connection.
func (n *network) roundTrip(p, o *proc) time.Duration {
	var queue time.Duration
	for _, s := range n.sockets {
		if s.isBetween(p, o) && !s.closed && n.path(s.p, s.other.p).bytesPerS > 0 {
			queue = max(queue, s.lastAt-n.w.now)
		}
	}
	return (n.path(p, o).slow+n.path(o, p).slow)/2 + queue
}

// isBetween reports whether s is either end of a connection between two machines.
func (s *socket) isBetween(a, b *proc) bool {
	return (s.p == a && s.other.p == b) || (s.p == b && s.other.p == a)
}

func (n *network) delay(from, to *proc) time.Duration {
	d := n.w.cfg.netDelay
	d += time.Duration(n.rand.Int64N(int64(d)))
	if n.rand.IntN(200) == 0 {
		d += time.Duration(n.rand.Int64N(int64(5 * time.Millisecond)))
	}
	if slow := n.path(from, to).slow; slow > 0 {
		d += time.Duration(n.rand.Int64N(int64(slow)))
	}
	return d + n.path(from, to).distance
}

// stall holds back all packets from one machine to another. Stalls nest: each needs its own call of heal.
func (n *network) stall(from, to *proc) { n.path(from, to).stalls++ }

func (n *network) heal(from, to *proc) {
	if p := n.path(from, to); p.stalls > 0 {
		p.stalls--
		n.released()
	}
}

// released resumes packet delivery and connection attempts on paths that are no longer stalled.
func (n *network) released() {
	for _, s := range n.sockets {
		if len(s.arriving) > 0 && n.path(s.other.p, s.p).stalls == 0 {
			n.w.after(n.delay(s.other.p, s.p), s.arrive)
		}
	}
	for _, d := range n.dials {
		if !d.ended {
			n.w.after(n.delay(d.from, d.to), d.knock)
		}
	}
}

// fast makes a slow path normal again, also for packets that are on their way.
func (n *network) fast(from, to *proc) {
	k := n.path(from, to)
	k.slow, k.segments = 0, false
	n.setBandwidth(from, to, 0)
}

// setBandwidth gives a path a new limit of bandwidth, or no limit for 0. Queued packets arrive earlier if the path has
// become faster, because the path would otherwise stay slower than the checkers assume.
func (n *network) setBandwidth(from, to *proc, bytesPerS int64) {
	k := n.path(from, to)
	k.bytesPerS = bytesPerS
	for _, s := range n.sockets {
		if s.p != to || s.other.p != from {
			continue
		}
		at := n.w.now + n.delay(from, to)
		for i := range s.arriving {
			queued := &s.arriving[i]
			at += k.transmissionTime(len(queued.data))
			if at < queued.at {
				queued.at = at
				n.w.at(at, s.arrives)
			}
		}
		s.other.lastAt = min(s.other.lastAt, at)
	}
}

// dial connects a process to the cluster port of another.
func (n *network) dial(from *proc, addr string, done func(cluster.Socket, error) *cluster.Link) {
	for _, p := range n.w.procs {
		if p.addr.Bus() == addr {
			n.connect(from, p, p.acceptPeer, func(s *socket, err error) socketHandler {
				if err != nil {
					done(nil, err)
					return nil
				}
				// A nil *cluster.Link must not be returned as a non-nil interface.
				if link := done(s, nil); link != nil {
					return link
				}
				return nil
			})
			return
		}
	}
	unknown := &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "no such host", Name: addr}}
	from.post(func() { done(nil, unknown) })
}

func (n *network) connect(from, to *proc, accept func(*socket) socketHandler, done func(*socket, error) socketHandler) {
	d := &dialing{from: from, to: to, generation: from.generation, accept: accept, done: done}
	n.dials = append(n.dials, d)
	n.w.after(n.delay(from, to), d.knock)
	n.w.after(dialTimeout, func() { d.finish(nil, errTimeout) })
}

// knock handles the arrival of a connection's first packet (SYN). It establishes or refuses the connection, unless the
// path is stalled or the target has no power.
func (d *dialing) knock() {
	n := d.from.w.net
	if d.ended || d.to.off || n.isStalled(d.from, d.to) {
		return
	}

	// While the reply travels back, d.ended blocks both a second SYN and the timeout. The flag is cleared on arrival,
	// because finish ignores an attempt that has ended.
	d.ended = true
	if d.to.node == nil {
		n.w.after(n.delay(d.to, d.from), func() {
			d.ended = false
			d.finish(nil, fmt.Errorf("dial %s: %w", d.to.addr.Bus(), syscall.ECONNREFUSED))
		})
		return
	}

	a := &socket{net: n, p: d.from, generation: d.generation}
	b := &socket{net: n, p: d.to, generation: d.to.generation, other: a}
	a.other = b
	a.arrives = a.arrive
	b.arrives = b.arrive
	n.sockets = append(n.sockets, a, b)

	d.to.post(func() { b.user = d.accept(b); b.news() })
	n.w.after(n.delay(d.to, d.from), func() { d.ended = false; d.finish(a, nil) })
}

// isStalled reports whether a fault blocks at least one direction between two machines.
func (n *network) isStalled(a, b *proc) bool {
	return n.path(a, b).stalls > 0 || n.path(b, a).stalls > 0
}

// finish reports the result of the connection attempt to the dialing process, at most once. If that process has died
// meanwhile, finish aborts the connection.
func (d *dialing) finish(s *socket, err error) {
	if d.ended {
		return
	}
	d.ended = true
	n := d.from.w.net
	for i, o := range n.dials {
		if o == d {
			n.dials = append(n.dials[:i], n.dials[i+1:]...)
			break
		}
	}
	switch {
	case d.from.generation != d.generation:
		if s != nil {
			s.abort()
		}
	case err != nil:
		d.from.post(func() { d.done(nil, err) })
	default:
		d.from.post(func() { s.user = d.done(s, nil); s.news() })
	}
}

// gone closes the connections of a dead process. Peers get a reset at once, or, if the machine has lost power, only
// when the machine is back.
func (n *network) gone(p *proc) {
	for _, s := range n.sockets {
		if s.p == p && !s.closed {
			s.abort()
		}
	}
	n.sweep()
}

// sweep forgets the closed sockets that can no longer affect their other end.
func (n *network) sweep() {
	live := n.sockets[:0]
	for _, s := range n.sockets {
		if !s.closed || s.affectsOtherEnd() {
			live = append(live, s)
		}
	}
	clear(n.sockets[len(live):])
	n.sockets = live
}

// affectsOtherEnd reports whether the other end of a closed socket is open, and has yet to receive packets or to learn
// of a power failure.
func (s *socket) affectsOtherEnd() bool {
	return !s.other.closed && (len(s.other.arriving) > 0 || s.ghost)
}

// booted resets the connections that a machine had before it lost power.
func (n *network) booted(p *proc) {
	for _, s := range n.sockets {
		if s.p == p && s.ghost {
			s.ghost = false
			s.send(packet{rst: true})
		}
	}
}

// snap breaks the connections between two machines. A part of the data on its way still
// arrives.
func (n *network) snap(a, b *proc, r *rand.Rand) {
	for _, s := range n.sockets {
		if s.closed || !s.isBetween(a, b) {
			continue
		}

		if k := len(s.arriving); k > 0 {
			k = r.IntN(k)
			s.arriving = s.arriving[:k+1]
			if d := s.arriving[k].data; len(d) > 0 {
				s.arriving[k].data = d[:r.IntN(len(d))]
			}
		}
		s.other.send(packet{rst: true})
	}
}

// describe lists the paths and connections on which data waits.
func (n *network) describe() string {
	var b strings.Builder
	for _, from := range n.w.procs {
		for _, to := range n.w.procs {
			if p := n.path(from, to); p.stalls > 0 || p.isSlow() {
				fmt.Fprintf(&b, "path %d to %d: %+v\n", from.i, to.i, *p)
			}
		}
	}

	for _, s := range n.sockets {
		hasWaitingData := len(s.arriving) > 0 || len(s.readable) > 0 || s.full
		if !s.closed && hasWaitingData {
			fmt.Fprintf(&b, "connection from %d to %d: %d packets on the way, %d bytes not read", s.other.p.i, s.p.i, len(s.arriving), len(s.readable))
			if len(s.arriving) > 0 {
				fmt.Fprintf(&b, ", the first is due at %v", s.arriving[0].at)
			}
			fmt.Fprintf(&b, " eof %v reset %v other closed %v wants to write %v, room %d\n", s.eof, s.reset, s.other.closed, s.full, s.room())
		}
	}
	return b.String()
}

// socket is one end of a connection; it implements cluster.Socket.
type socket struct {
	net        *network
	p          *proc
	generation int // generation of the process that owns the socket
	other      *socket
	user       socketHandler
	arrives    func()   // the method value s.arrive, stored for reuse
	arriving   []packet // packets in flight from the other end
	readable   []byte
	lastAt     time.Duration // arrival time of the last packet that this end sent
	eof        bool
	reset      bool
	closed     bool // the process has closed the socket, or has died
	ghost      bool // this end's machine lost power, and the other end does not know yet
	full       bool // the owner waits for room to write (WantWrite)
	deaf       bool // the owner has disabled read events (WantRead)
	shut       bool // the sending direction is closed (CloseWrite)
	queued     bool // the socket is in its process's list of sockets with events
}

type packet struct {
	at       time.Duration
	data     []byte
	fin, rst bool
}

func (s *socket) send(k packet) {
	n := s.net
	at := s.p.localNow() + n.delay(s.p, s.other.p)
	if path := n.path(s.p, s.other.p); path.bytesPerS > 0 {
		at = max(at, s.lastAt) + path.transmissionTime(len(k.data))
	}
	s.lastAt = max(at, s.lastAt)
	k.at = s.lastAt
	s.other.arriving = append(s.other.arriving, k)
	n.w.at(k.at, s.other.arrives)
}

// arrive delivers the packets that are due.
func (s *socket) arrive() {
	n := s.net
	if n.path(s.other.p, s.p).stalls > 0 || s.p.off {
		return
	}

	for len(s.arriving) > 0 && s.arriving[0].at <= n.w.now {
		k := s.arriving[0]
		s.arriving = slices.Delete(s.arriving, 0, 1)
		if s.closed {
			if len(k.data) > 0 && !s.other.closed && !s.other.reset {
				s.send(packet{rst: true})
			}
			continue
		}

		n.w.trace.mix(uint64(n.w.now) ^ uint64(s.p.i)<<56 ^ uint64(crc32.ChecksumIEEE(k.data))<<8)
		if len(s.readable) == 0 {
			s.readable = k.data
		} else {
			s.readable = append(s.readable, k.data...)
		}

		s.eof = s.eof || k.fin
		if k.rst {
			s.reset = true
			s.readable = nil
		}
		s.news()
	}
}

// news notifies the socket's owner that the socket may be readable or writable.
func (s *socket) news() {
	if s.closed || s.user == nil || s.generation != s.p.generation {
		return
	}
	if s.p == s.net.w.outside {
		s.tell()
		return
	}
	if !s.queued {
		s.queued = true
		s.p.heard = append(s.p.heard, s)
	}
	s.p.kick(s.net.w.now)
}

// readyToRead reports whether a read event is due: read events are enabled, and data or EOF is pending.
func (s *socket) readyToRead() bool { return !s.deaf && (len(s.readable) > 0 || s.eof) }

// tell calls the Closed, Writable or Readable handlers of the socket's owner, according to the socket's state.
func (s *socket) tell() {
	s.queued = false
	switch {
	case s.closed || s.user == nil:
		return
	case s.reset:
		s.user.Closed()
		return
	}
	if s.full && s.room() > 0 {
		s.user.Writable()
	}
	if !s.closed && s.readyToRead() {
		s.user.Readable()
	}
	// A node's sockets are level-triggered, so unread data causes another event.
	if !s.closed && s.p != s.net.w.outside && s.readyToRead() {
		s.news()
	}
}

// abort closes the socket as the kernel does for a dead process. The peer gets a reset, unless this machine has no
// power.
func (s *socket) abort() {
	s.markClosed()
	s.readable = nil
	if s.p.off {
		s.ghost = true
	} else {
		s.send(packet{rst: true})
	}
}

func (s *socket) markClosed() {
	s.closed = true
	if w := s.net.w; s.p != w.outside && s.other.p != w.outside {
		s.net.peerLossAt = w.now
		s.net.path(s.p, s.other.p).closedAt = w.now
	}
}

func (s *socket) room() int {
	n := s.net.w.cfg.sendBuffer - len(s.other.readable)
	for _, k := range s.other.arriving {
		n -= len(k.data)
	}
	return max(n, 0)
}

func (s *socket) Read(p []byte) (int, error) {
	switch {
	case s.closed:
		return 0, io.ErrClosedPipe
	case s.reset:
		return 0, syscall.ECONNRESET
	}
	k := copy(p, s.readable)
	s.readable = s.readable[k:]
	if s.other.p == s.net.w.outside {
		s.p.chargeRequests(bytes.Count(p[:k], []byte("*"))) // A request in RESP begins with an asterisk.
	}
	if k == 0 && s.eof {
		return 0, io.EOF
	}
	// The read has made room for a sender that waits to write.
	if k > 0 && s.other.full {
		s.net.w.after(s.net.delay(s.p, s.other.p), s.other.news)
	}
	return k, nil
}

func (s *socket) Write(p []byte) (int, error) {
	switch {
	case s.closed:
		return 0, io.ErrClosedPipe
	case s.reset:
		return 0, syscall.ECONNRESET
	}
	k := min(len(p), s.room())
	size := max(k, 1)
	if s.net.path(s.p, s.other.p).segments {
		size = segmentBytes
	}
	for data := range slices.Chunk(p[:k], size) {
		s.send(packet{data: slices.Clone(data)})
	}
	return k, nil
}

func (s *socket) Close() error {
	if !s.closed {
		s.markClosed()
		s.send(packet{fin: true})
		s.net.sweep()
	}
	return nil
}

// CloseWrite closes the sending direction only.
func (s *socket) CloseWrite() error {
	if !s.closed && !s.shut {
		s.shut = true
		s.send(packet{fin: true})
	}
	return nil
}

func (s *socket) WantRead(v bool) {
	s.deaf = !v
	if s.readyToRead() {
		s.news()
	}
}

// WantWrite is level-triggered, as epoll is: if there is room, the event comes at once.
func (s *socket) WantWrite(v bool) {
	s.full = v
	if v && s.room() > 0 {
		s.news()
	}
}

func (s *socket) HasPeerClosed() bool    { return s.eof || s.reset }
func (s *socket) RemoteAddr() string     { return s.other.p.addr.Bus() }
func (s *socket) LocalAddr() string      { return s.p.addr.Bus() }
func (s *socket) SetKeepAlive(int) error { return nil }
func (s *socket) Cork(bool)              {}
