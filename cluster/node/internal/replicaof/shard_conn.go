package replicaof

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/resp"
)

// shardConn is a blocking net.Conn to a session with full permissions on a node of another shard. Its Read and Write
// must not be called on the event loop, which does the actual I/O.
type shardConn struct {
	sock    resp.Socket // used only by the event loop
	sources Sources     // lets the connection's goroutines wait, and post to the event loop

	mu       sync.Mutex
	changed  *sync.Cond
	in       bytes.Buffer
	out      []byte
	err      error     // the error that ended the connection, or nil
	deadline time.Time // the deadline of reads and writes; zero means none
	timer    *time.Timer
	full     bool // the input buffer is full, so the event loop has paused reading
}

// shardConnMax is the number of bytes that a shardConn buffers in each direction.
const shardConnMax = 1 << 20

var errNoNode = errors.New("no node of the shard can be reached")

// dialShard connects to a node of another shard: the leader if possible. If there is none, Read and Write fail. Any
// goroutine may call it.
func (f *Replicator) dialShard(shard uint32) net.Conn {
	s := &shardConn{sources: f.sources}
	s.changed = sync.NewCond(&s.mu)
	s.sources.Post(func() {
		if s.sock = f.OpenSession(shard, []byte(`{"proto":2}`), s); s.sock == nil {
			s.end(errNoNode)
		}
	})
	return s
}

// Readable implements resp.SocketOwner by buffering the socket's input for Read. It pauses reading once shardConnMax
// bytes are buffered.
func (s *shardConn) Readable() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.err == nil {
		if s.in.Len() >= shardConnMax {
			s.full = true
			s.sock.WantRead(false)
			break
		}
		var piece [32 << 10]byte
		n, err := s.sock.Read(piece[:])
		s.in.Write(piece[:n])
		s.err = err
		if n == 0 {
			break
		}
	}
	if s.err != nil {
		s.sock.WantRead(false) // nothing more comes, and its owner may take some time to close it
	}
	s.changed.Broadcast()
}

// Writable implements resp.SocketOwner by flushing buffered output to the socket and waking blocked writers.
func (s *shardConn) Writable() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.out) > 0 && s.err == nil { // without a socket, s.err is set
		n, err := s.sock.Write(s.out)
		s.out = s.out[:copy(s.out, s.out[n:])]
		s.err = err
		if n == 0 {
			break
		}
	}
	if s.sock != nil {
		s.sock.WantWrite(len(s.out) > 0)
	}
	s.changed.Broadcast()
}

// Closed implements resp.SocketOwner by ending the connection with io.ErrUnexpectedEOF.
func (s *shardConn) Closed() { s.end(io.ErrUnexpectedEOF) }

func (s *shardConn) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	s.changed.Broadcast()
}

// wait waits until ready returns true. REQUIRES: mu is held.
func (s *shardConn) wait(ready func() bool) error {
	for !ready() {
		switch {
		case s.err != nil:
			return s.err
		case !s.deadline.IsZero() && !time.Now().Before(s.deadline):
			return os.ErrDeadlineExceeded
		}
		s.sources.Wait(s.changed)
	}
	return nil
}

// Read implements net.Conn by waiting for buffered input. It resumes a paused socket once the buffer is less than half
// full.
func (s *shardConn) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.wait(func() bool { return s.in.Len() > 0 }); err != nil {
		return 0, err
	}
	n, err := s.in.Read(p)
	if s.full && s.in.Len() < shardConnMax/2 {
		s.full = false
		s.sources.Post(func() { s.sock.WantRead(true) })
	}
	return n, err
}

// Write implements net.Conn by buffering p for the event loop to send. It blocks while the buffer is full.
func (s *shardConn) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.wait(func() bool { return len(s.out) < shardConnMax }); err != nil {
		return 0, err
	}
	if s.err != nil {
		return 0, s.err
	}
	s.out = append(s.out, p...)
	s.sources.Post(s.Writable)
	return len(p), nil
}

// Close implements net.Conn by failing blocked calls with net.ErrClosed and closing the socket on the event loop.
func (s *shardConn) Close() error {
	s.end(net.ErrClosed)
	s.sources.Post(func() {
		if s.sock != nil {
			_ = s.sock.Close()
		}
	})
	return nil
}

// SetDeadline implements net.Conn by setting the time at which blocked reads and writes fail.
func (s *shardConn) SetDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = t
	if s.timer != nil {
		s.timer.Stop()
	}
	if !t.IsZero() {
		// A sync.Cond has no timeout, so a timer wakes the blocked calls at the deadline.
		s.timer = time.AfterFunc(time.Until(t), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.changed.Broadcast()
		})
	}
	s.changed.Broadcast()
	return nil
}

// SetReadDeadline implements net.Conn. It also sets the write deadline, because reads and writes share one deadline.
func (s *shardConn) SetReadDeadline(t time.Time) error { return s.SetDeadline(t) }

// SetWriteDeadline implements net.Conn by setting the single deadline that reads and writes share.
func (s *shardConn) SetWriteDeadline(t time.Time) error { return s.SetDeadline(t) }

// LocalAddr implements net.Conn by returning a placeholder address.
func (s *shardConn) LocalAddr() net.Addr { return shardAddr{} }

// RemoteAddr implements net.Conn by returning a placeholder address.
func (s *shardConn) RemoteAddr() net.Addr { return shardAddr{} }

type shardAddr struct{}

func (shardAddr) Network() string { return "shard" }
func (shardAddr) String() string  { return "another shard" }
