package rest

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// Socket is a connection that never blocks, as package resp has it.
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

// Session is the session behind a Front, which is its socket.
type Session interface {
	Readable()
	Writable()
	Closed()
	// Begin begins the session anew, for a request. proven: a password has let it in. refusal is an error reply.
	Begin(l Login) (proven bool, refusal string)
	// Holds says how much memory the Front has, and that its client is not idle.
	Holds(bytes int)
	// IsBlocked reports whether a command waits without a bound, as for other clients or for the end of a pause.
	IsBlocked() bool
}

// waitingSession is a Session whose logins may have to wait, because its node must first learn the current users.
type waitingSession interface {
	// Received is called whenever the client has sent more.
	Received()
	// MayBegin reports whether Begin may be called now. Otherwise the session calls wake later.
	MayBegin(wake func()) bool
}

// eofListener is a Session that must not wait for a client that has left. The Front reports the end of the input as
// soon as it arrives, whereas Read returns io.EOF only after the last request.
type eofListener interface{ NoteEOF() }

// ScriptSession is a Session that can tell the errors of scripts from those of the server.
type ScriptSession interface {
	Session
	// ScriptFailed reports whether a script has returned an error since Begin.
	ScriptFailed() bool
}

// Login is who sends a request. Its bytes are valid during the call.
type Login struct {
	Authorization []byte // for Credentials; nil: the request has none
	Library       []byte
	ForEvents     bool // it needs the commands that subscribe
}

// Limits are the most bytes of a request, of one argument, and of a buffer for a length that was only announced.
type Limits struct{ Request, Argument, Reserve int64 }

// Host is the server of a Site.
type Host interface {
	Limits() Limits
	Now() time.Duration
	// IsLeaving reports whether connections are to end.
	IsLeaving() bool
	// Background runs work on another goroutine, and done on the loop after it.
	Background(work, done func())
}

// WallHost is a Host that knows the time of day. Only then do responses have a Date.
type WallHost interface {
	Host
	UnixMs() int64
}

// TLSHost is a Host that knows whether its connections use TLS. Without TLS, a target with https:// is refused.
type TLSHost interface {
	Host
	UsesTLS() bool
}

// Site is what all Fronts of a server share. It belongs to the loop.
type Site struct {
	host Host
	bell *turn.Bell

	read      []byte
	head      head
	planner   planner
	buffers   [][]byte
	exchanges []*exchange
	responses uint64
	date      []byte // the Date field
	dateOf    int64  // its Unix time

	woken, going     []*Front // they can go on without news of their sockets
	streams, endings timers
	orphans          int // Fronts that are ending, and count as clients no more
}

const (
	// commentPause is the time between two comments in a stream, which keep proxies from cutting it.
	commentPause = 15 * time.Second
	// endPause is how long a client has to read a last response while it still sends. A connection that is closed with
	// unread input is reset, and the response lost.
	endPause   = 2 * time.Second
	orphansMax = 16

	bufferMin  = 4 << 10
	bufferMax  = 2 * pieceMax
	spareMax   = 128 // buffers and exchanges that are kept
	timersTurn = 256 // that are looked at in one turn
)

// NewSite returns a site that has its turns in a list.
func NewSite(host Host, turns *turn.List) *Site {
	s := &Site{host: host}
	s.bell = turns.AddIdle(s.turn)
	return s
}

func (s *Site) turn(now time.Duration) turn.Wake {
	s.woken, s.going = s.going, s.woken
	for _, f := range s.going {
		f.isWoken = false
		f.goOn(nil)
	}
	clear(s.going)
	s.going = s.going[:0]
	return turn.At(min(s.streams.run(now, (*Front).comment), s.endings.run(now, (*Front).Closed)))
}

// dateField returns the line with the Date of a response.
func (s *Site) dateField() []byte {
	clock, ok := s.host.(WallHost)
	if !ok {
		return nil
	}
	if now := clock.UnixMs() / 1000; now != s.dateOf || s.date == nil {
		s.date = time.Unix(now, 0).UTC().AppendFormat(append(s.date[:0], "Date: "...), "Mon, 02 Jan 2006 15:04:05")
		s.date, s.dateOf = append(s.date, " GMT\r\n"...), now
	}
	return s.date
}

// timers are Fronts that wait, each for equally long.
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

// run calls f for some whose time has come, and returns that of the next one.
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

// buffer returns b, or an empty buffer if that is nil.
func (s *Site) buffer(b []byte) []byte {
	switch n := len(s.buffers); {
	case b != nil:
	case n > 0:
		b, s.buffers[n-1], s.buffers = s.buffers[n-1], nil, s.buffers[:n-1]
	default:
		b = make([]byte, 0, bufferMin)
	}
	return b
}

// release takes a buffer back. Few large ones are kept.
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
	if *x = (exchange{reader: replyReader{open: x.reader.open[:0]}}); len(s.exchanges) < spareMax {
		s.exchanges = append(s.exchanges, x)
	}
}
