package reactor

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"io"
	"math"
	"regexp"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// shrinkSendBuffer lets a test fill the socket with few bytes.
func (c *tlsConn) shrinkSendBuffer() {
	_ = unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 64<<10)
}

// eachPolled runs a test, with a TLS listener, on each kind of reactor that moves TLS connections to epoll after the
// handshake.
func eachPolled(t *testing.T, f func(t *testing.T, r *Reactor, l *Listener)) {
	each(t, func(t *testing.T, r *Reactor) {
		if r.poll != nil {
			f(t, r, listenTLS(t, r))
		}
	})
}

// After the handshake, epoll serves a TLS connection. Neither end keeps a goroutine or a second file descriptor, and
// the settings that the owner made earlier still apply.
func TestTLSConnectionMovesToEpollAfterTheHandshake(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		goroutines, files := runtime.NumGoroutine(), openFiles(t)
		var conns []*Conn
		addrs := map[*Conn]string{}
		begin := func(c *Conn, err error) {
			if err != nil {
				t.Fatal(err)
			}
			c.Gather()
			c.WantRead(false)
			c.WantWrite(true)
			conns, addrs[c] = append(conns, c), c.LocalAddr()+c.RemoteAddr()
		}
		const pairs = 10
		for range pairs {
			r.DialTLS(l.Addr(), 10*time.Second, &tls.Config{InsecureSkipVerify: true}, begin)
		}
		for deadline := time.Now().Add(20 * time.Second); ; runtime.Gosched() {
			events, err := r.Wait(deadline)
			if err != nil || time.Now().After(deadline) {
				t.Fatalf("%d goroutines, %d before, %v", runtime.NumGoroutine(), goroutines, err)
			}
			polled := 0
			for _, ev := range events {
				if ev.Listener != nil {
					begin(ev.Conn, nil)
				} else if _, ok := ev.Conn.s.(*tlsConn); ok && ev.Writable && !ev.Readable {
					polled++
				}
			}
			if polled == 2*pairs && runtime.NumGoroutine() <= goroutines {
				break
			}
		}
		if more := openFiles(t) - files; more > 2*pairs {
			t.Errorf("%d files for %d connections", more, 2*pairs)
		}
		for _, c := range conns {
			batches := r.API() == "io_uring" || r.poll.(*epoll).gather.sender != nil
			if c.s.(*tlsConn).gathers.on != batches || addrs[c] != c.LocalAddr()+c.RemoteAddr() {
				t.Errorf("%s has become %+v", addrs[c], c.s)
			}
		}
	})
}

// Moving a TLS connection to epoll needs a free file descriptor. Without one, the connection must still be served.
func TestTLSIsServedDespiteDescriptorExhaustion(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		peer := tls.Client(dial(t, l), &tls.Config{InsecureSkipVerify: true})
		c := accept(t, r)
		c.Write([]byte("hi"))
		var old unix.Rlimit
		if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
			t.Fatal(err)
		}
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: old.Max}); err != nil {
			t.Fatal(err)
		}
		defer unix.Setrlimit(unix.RLIMIT_NOFILE, &old)
		beside(t, r, func(*Event) {}, func() error { _, err := io.CopyN(peer, peer, 2); return err })
		if got, err := readAll(t, r, c, 10, 2); string(got) != "hi" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// For a slow reader, the connection buffers at most one piece of encrypted output, and is reported as writable only
// when Write can accept more.
func TestTLSBackPressure(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p := connectTLS(t, r, l, &tls.Config{InsecureSkipVerify: true})
		p.Read(make([]byte, 1))
		data := make([]byte, 1<<20)
		if n, err := p.Write(data); n > tlsWriteMax || err != nil {
			t.Fatalf("one Write has taken %d bytes, %v", n, err)
		}
		p.WantWrite(true)
		for ready := 1; ready > 0; {
			fill(t, p.Conn, data)
			if n := len(p.s.(*tlsConn).gathers.unsent); n == 0 || n > tlsPieceSize+1000 {
				t.Fatalf("%d bytes wait", n)
			}
			events, _ := r.Wait(time.Now().Add(10 * time.Millisecond))
			ready = len(events)
		}
		go io.Copy(io.Discard, p.peer)
		taken := 0
		turn(t, r, func(*Event) { taken, _ = p.Write(data) }, func() bool { return taken > 0 })
	})
}

// Cork holds back the last reply, so that CloseWrite sends the reply and the EOF together.
func TestTLSCorkHoldsReplyUntilCloseWrite(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p := connectTLS(t, r, l, &tls.Config{InsecureSkipVerify: true})
		p.Cork(true)
		if on, err := unix.GetsockoptInt(p.s.(*tlsConn).fd, unix.IPPROTO_TCP, unix.TCP_CORK); on == 0 {
			t.Errorf("not corked: %v", err)
		}
		p.Write([]byte("last"))
		if err := p.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(p.peer); string(got) != "last" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
		p.peer.Write([]byte("late"))
		if got, err := readAll(t, r, p.Conn, 10, 4); string(got) != "late" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// A request may allocate only twice, both times in crypto/tls: once to read the record, and once to find that no other
// record follows.
func TestTLSAllocations(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p := connectTLS(t, r, l, &tls.Config{InsecureSkipVerify: true})
		p.Gather()
		request, buf := []byte("request"), make([]byte, 100)
		exchange := func() {
			p.peer.Write(request)
			for n := 0; n == 0; n, _ = p.Read(buf) {
				r.Wait(time.Now().Add(time.Second))
			}
			p.Write(request)
		}
		allocs := math.Inf(1)
		for range 100 { // Take the minimum, because sync.Pool drops buffers at random under the race detector.
			allocs = min(allocs, testing.AllocsPerRun(1, exchange))
		}
		if allocs > 2 {
			t.Errorf("%v allocations for a request", allocs)
		}
	})
}

// sealer encrypts TLS 1.3 client records by hand (RFC 8446, sections 5.2 and 7), so that tests can send records that
// crypto/tls would never produce.
type sealer struct {
	secret []byte
	number uint64
	out    []byte
}

func connectSealer(t *testing.T, r *Reactor, l *Listener) (tlsPair, *sealer) {
	t.Helper()
	var log bytes.Buffer
	p := connectTLS(t, r, l, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &log})
	if p.peer.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this processor has no AES")
	}
	line := regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(log.String())
	secret, err := hex.DecodeString(line[1])
	if err != nil {
		t.Fatal(err)
	}
	p.wire.hold = true // From now on only the sealer writes, so the peer's write keys become outdated.
	return p, &sealer{secret: secret}
}

func (s *sealer) expand(label string, n int) []byte {
	info := append([]byte{0, byte(n), byte(6 + len(label))}, "tls13 "+label+"\x00"...)
	key, _ := hkdf.Expand(sha256.New, s.secret, string(info), n) // Expand fails only if n is too large.
	return key
}

func (s *sealer) seal(kind byte, content string) {
	block, _ := aes.NewCipher(s.expand("key", 16))
	gcm, _ := cipher.NewGCM(block)
	nonce := s.expand("iv", 12)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.number)
	s.number++
	header := binary.BigEndian.AppendUint16([]byte{23, 3, 3}, uint16(len(content)+1+gcm.Overhead()))
	s.out = gcm.Seal(append(s.out, header...), nonce, append([]byte(content), kind), header)
}

func (s *sealer) data(content string) { s.seal(23, content) }

// renewKeys writes a KeyUpdate message, split into two records, which asks the server to update its keys too.
func (s *sealer) renewKeys() {
	s.seal(22, "\x18\x00")
	s.seal(22, "\x00\x01\x01")
	s.secret = s.expand("traffic upd", 32)
	s.number = 0
}

func (s *sealer) flush(t *testing.T, p tlsPair) {
	t.Helper()
	p.wire.held = s.out
	s.out = nil
	p.wire.flush(t, len(p.wire.held))
}

// A key update must take effect at the right position in both directions, even while earlier records are waiting for
// room in the socket.
func TestTLSKeyUpdate(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p, s := connectSealer(t, r, l)
		want := fill(t, p.Conn, randomBytes(1, 100_000))
		s.renewKeys()
		s.data("")
		s.data("new")
		for p.wire.held = s.out; len(p.wire.held) > 1; {
			p.wire.flush(t, 1)
			if n, err := p.Read(make([]byte, 10)); n != 0 || err != nil {
				t.Fatal(n, err)
			}
			r.Wait(time.Now())
		}
		p.wire.flush(t, 1)
		if got, err := readAll(t, r, p.Conn, 10, 3); string(got) != "new" {
			t.Fatalf("got %q, %v", got, err)
		}
		want = append(want, '!')
		p.WantRead(false)
		p.WantWrite(true)
		var got []byte
		beside(t, r, func(*Event) {
			if n, _ := p.Write([]byte("!")); n == 1 {
				p.Close()
			}
		}, func() (err error) { got, err = io.ReadAll(p.peer); return err })
		if !bytes.Equal(got, want) {
			t.Errorf("%d bytes have arrived of %d", len(got), len(want))
		}
	})
}

// A peer floods the connection with records that have little or no data. Each turn must process a bounded number of
// them, however often the owner reads.
func TestTLSRecordFloodTakesBoundedWorkPerTurn(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p, s := connectSealer(t, r, l)
		const records = 200
		for range records {
			s.renewKeys()
			s.data("x")
		}
		s.flush(t, p)
		buf := make([]byte, 1000)
		total := 0
		turn(t, r, func(*Event) {
			before := total
			for n := 1; n > 0; total += n {
				n, _ = p.Read(buf)
			}
			if total-before > tlsReadMax/recordSizeMax {
				t.Fatalf("%d records in one turn", total-before)
			}
		}, func() bool { return total == records })
		for range 100 {
			s.data("")
		}
		s.flush(t, p)
		if _, err := readAll(t, r, p.Conn, 10, 1); err == nil {
			t.Error("empty records without end are taken")
		}
	})
}

// A peer requests key updates but reads nothing. The connection must fail instead of buffering unlimited replies.
func TestTLSKeyUpdateRepliesAreBounded(t *testing.T) {
	eachPolled(t, func(t *testing.T, r *Reactor, l *Listener) {
		p, s := connectSealer(t, r, l)
		fill(t, p.Conn, make([]byte, 100_000))
		h := &p.s.(*tlsConn).gathers
		h.unsent = append(h.unsent, make([]byte, 8<<20)...) // Simulate the replies to many key updates.
		s.renewKeys()
		s.flush(t, p)
		if _, err := readAll(t, r, p.Conn, 10, 1); err != errUnreadRecords {
			t.Error(err)
		}
		p.wire.Close()
	})
}
