package rest

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Socket is a non-blocking connection. It mirrors the socket interface of package resp.
type Socket interface {
	Read(p []byte) (n int, err error)
	Write(p []byte) (n int, err error)
	WantRead(on bool)
	WantWrite(on bool)
	Cork(on bool)
	CloseWrite() error
	Close() error
	RemoteAddr() string
	LocalAddr() string
	SetKeepAlive(seconds int) error
}

// Session is the Redis protocol session that runs the commands of an HTTP connection. It uses the Front as its socket.
type Session interface {
	input.Session
	Readable()
	Writable()
	Closed()
	// Received is called whenever the client has sent more.
	Received()
	// MayBegin reports whether Begin may be called now. A login may have to wait, because the node must first learn the
	// current users. The session then calls wake later.
	MayBegin(wake func()) bool
	// Begin resets the session and logs it in for a new request. The result proven is true if a password was verified.
	// A non-empty refusal is the error reply that rejects the request.
	Begin(l Login) (proven bool, refusal string)
	// Holds tells the session how much memory the Front uses, and marks the client as active.
	Holds(bytes int)
	// IsBlocked reports whether a command may wait indefinitely, for example in BLPOP or during CLIENT PAUSE.
	IsBlocked() bool
	// NoteEOF reports the end of the input as soon as it arrives, so that the session does not wait for a client that
	// has left. Read returns io.EOF only after the last request.
	NoteEOF()
	// ScriptFailed reports whether a script has returned an error since Begin.
	ScriptFailed() bool
}

// Login identifies the sender of a request. Its slices are valid only during the call of Session.Begin.
type Login struct {
	Authorization []byte // the Authorization header (see Credentials); nil if it is absent
	Library       []byte
	ForEvents     bool // the request opens an event stream, so subscribe commands are needed
}

// Limits holds the maximum sizes in bytes of a request, of one argument, and of a buffer that is allocated for a
// Content-Length before the data has arrived.
type Limits struct{ Request, Argument, Reserve int64 }

// Host is the interface through which the HTTP API uses the server that runs it.
type Host interface {
	Limits() Limits
	Now() time.Duration
	UnixMs() int64
	// UsesTLS reports whether connections use TLS. Without TLS, a target with https:// is refused.
	UsesTLS() bool
	// IsLeaving reports whether the server wants connections to close after their current response.
	IsLeaving() bool
	// Background calls work on another goroutine, and then calls done on the event loop.
	Background(work, done func())
}

// Site holds the buffers, timers and other state that all HTTP connections of a server share. Only the event loop may
// use it.
type Site struct {
	host Host
	bell *turn.Bell

	read      []byte
	head      head
	planner   planner
	buffers   [][]byte
	exchanges []*exchange
	responses uint64
	date      []byte // the cached Date header
	dateOf    int64  // the Unix time of the cached Date header

	woken, going     []*Front // the connections to process in the next turn, and in the current turn
	streams, endings timers
	orphans          int // number of connections that linger after their session has ended
}

const (
	// commentPause is the interval between keepalive comments on an event stream, which stop proxies from closing it.
	commentPause = 15 * time.Second
	// endPause is how long a client has to read a last response while it still sends. A connection that is closed with
	// unread input is reset, and the response lost.
	endPause   = 2 * time.Second
	orphansMax = 16

	bufferMin  = 4 << 10
	bufferMax  = 2 * pieceMax
	spareMax   = 128 // limits the pools of reusable buffers and exchanges
	timersTurn = 256 // the most timers of one queue that fire in one turn
)

// NewSite returns a Site and registers it with the event loop's scheduler.
func NewSite(host Host, turns *turn.List) *Site {
	s := &Site{host: host}
	s.bell = turns.AddIdle(s.turn)
	return s
}

func (s *Site) turn(now time.Duration) turn.Wake {
	s.woken, s.going = s.going, s.woken
	for _, f := range s.going {
		f.isWoken = false
		f.advance(nil)
	}
	clear(s.going)
	s.going = s.going[:0]
	return turn.At(min(s.streams.run(now, (*Front).comment), s.endings.run(now, (*Front).Closed)))
}

// dateField returns the line with the Date of a response.
func (s *Site) dateField() []byte {
	if now := s.host.UnixMs() / 1000; now != s.dateOf || s.date == nil {
		s.date = time.Unix(now, 0).UTC().AppendFormat(append(s.date[:0], "Date: "...), "Mon, 02 Jan 2006 15:04:05")
		s.date, s.dateOf = append(s.date, " GMT\r\n"...), now
	}
	return s.date
}

// timers is a queue of connection timers. All timers in a queue have the same duration, so the queue is sorted by
// expiry.
type timers []timer

type timer struct {
	at    time.Duration
	front *Front
}

func (s *Site) after(pause time.Duration, to *timers, f *Front) {
	if *to = append(*to, timer{s.host.Now() + pause, f}); len(*to) == 1 {
		s.bell.Ring()
	}
}

// run calls f for up to timersTurn expired timers, and returns when the next timer expires.
func (l *timers) run(now time.Duration, f func(*Front)) (next time.Duration) {
	for n := 0; len(*l) > 0; n++ {
		t := (*l)[0]
		if t.at > now || n == timersTurn {
			return t.at
		}
		(*l)[0], *l = timer{}, (*l)[1:]
		f(t.front)
	}
	return turn.Never
}

// buffer returns b, or an empty buffer from the pool if b is nil.
func (s *Site) buffer(b []byte) []byte {
	switch n := len(s.buffers); {
	case b != nil:
	case n > 0:
		b = s.buffers[n-1]
		s.buffers[n-1] = nil
		s.buffers = s.buffers[:n-1]
	default:
		b = make([]byte, 0, bufferMin)
	}
	return b
}

// release returns a buffer to the pool and sets *b to nil. The pool keeps only a few large buffers.
func (s *Site) release(b *[]byte) {
	if size := cap(*b); size >= bufferMin && size <= bufferMax && size*len(s.buffers) < spareMax*bufferMin*4 {
		s.buffers = append(s.buffers, (*b)[:0])
	}
	*b = nil
}

func (s *Site) newExchange() *exchange {
	n := len(s.exchanges)
	if n == 0 {
		return new(exchange)
	}
	x := s.exchanges[n-1]
	s.exchanges = s.exchanges[:n-1]
	return x
}

func (s *Site) endExchange(x *exchange) {
	s.release(&x.commands.last)
	s.release(&x.out.head)
	s.release(&x.out.body)
	*x = (exchange{reader: replyReader{open: x.reader.open[:0]}})
	if len(s.exchanges) < spareMax {
		s.exchanges = append(s.exchanges, x)
	}
}
