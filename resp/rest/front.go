package rest

import (
	"bytes"
	"errors"
	"io"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// Front adapts one HTTP connection to a Redis protocol session. The reactor reports socket events by calling Readable,
// Writable and Closed. The session uses the Front as its socket (front_session.go).
type Front struct {
	Socket
	site    *Site
	session Session // nil after the session has ended
	phase   phase

	in      []byte // unprocessed input, which may be incomplete request headers
	scanned int    // bytes of the input already searched for the end of the headers
	eof     bool   // the client sends no more
	ownHost string // the last Host header that IsOwnName accepted

	body          *body
	x             *exchange
	unsent        []byte
	sent          int  // bytes of unsent that have been written
	withholdsByte bool // the session's next byte was consumed, but reported as unwritten (H5)
	closes        bool // close the connection after this response

	asked, watched interest // the events that the session wants, and those enabled at the socket
	held           int      // the memory use last reported to the session, in bytes
	isWoken        bool
	isHeld         bool          // input is paused until the session can check the login or admit the body
	resume         func()        // clears isHeld and schedules the connection
	upload         input.Session // the session, if it was asked to admit the present body
	isOrphan       bool
}

type interest struct{ reads, writes bool }

type phase uint8

const (
	phaseHead      phase = iota // waits for a request
	phaseBody                   // waits for the request body
	phasePlan                   // waits for the body to be parsed in the background
	phaseRun                    // waits for the session's replies
	phaseResponded              // waits for the response to be sent
	phaseEnd                    // waits for the client to close the connection
	phaseClosed
)

// aheadMax limits how many bytes are read beyond the current request. A blocked client is read further, within its
// session's limits, because only reading detects that the client has disconnected.
const aheadMax = 16 << 10

// Accept returns the Front for a new connection. The callback begin creates the connection's session, or returns nil
// if the client is refused.
func (s *Site) Accept(sock Socket, begin func(*Front) Session) *Front {
	if s.read == nil {
		s.read = make([]byte, pieceMax)
	}
	f := &Front{Socket: sock, site: s, asked: interest{reads: true}, watched: interest{reads: true}}
	f.resume = func() {
		f.isHeld = false
		f.wake()
	}
	f.session = begin(f)
	return f
}

// Readable reads once from the socket and processes the input.
func (f *Front) Readable() {
	if f.phase == phaseClosed {
		return
	}

	room := f.site.read
	if f.phase != phaseBody || f.upload == nil {
		room = room[:gatherMax]
	} else if space := f.body.space(); len(space) > 0 {
		room = space
	}

	// Do not read while input is paused. More body bytes would exceed the memory budget. More bytes after the headers
	// would require a newer read of the ACL users, so the request might never begin.
	if f.isHeld {
		return
	}

	n, err := f.Socket.Read(room)
	if f.session != nil && n > 0 {
		f.session.Received()
	}
	if !f.eof && errors.Is(err, io.EOF) {
		f.eof = true
		if f.session != nil {
			f.session.NoteEOF()
		}
	}

	switch {
	case err != nil && (!f.eof || f.phase == phaseEnd):
		f.Closed()
	case f.phase == phaseEnd:
		// The connection only waits for the client to close, so the input is dropped.
	case f.phase == phaseRun && int64(len(f.in)) > max(f.site.host.Limits().Request, aheadMax):
		f.Closed() // A blocked client has sent more than client-query-buffer-limit.
	case f.phase == phaseRun && f.x.kind == kindEvents:
		f.advance(nil)
	default:
		f.advance(room[:n])
	}
}

// Writable sends pending output when the socket has room again.
func (f *Front) Writable() {
	if f.phase != phaseClosed && !f.send() {
		f.Closed()
	}
	if f.session != nil && f.asked.writes {
		f.session.Writable()
	}
	f.advance(nil)
}

// Closed ends the connection at once.
func (f *Front) Closed() {
	if f.phase == phaseClosed {
		return
	}
	if f.isOrphan {
		f.site.orphans--
	}
	f.endExchange()
	session := f.session
	*f = Front{Socket: f.Socket, site: f.site, phase: phaseClosed}
	f.Socket.Close()
	if session != nil {
		session.Closed()
	}
}

// advance advances the connection's state machine as far as possible, by at most one request. The argument fresh holds
// the bytes just read from the socket, if any.
func (f *Front) advance(fresh []byte) {
	if f.phase == phaseResponded && f.hasSentAll() {
		f.phase = phaseHead
		if f.closes {
			f.end()
		}
	}

	in := fresh
	isOwn := len(f.in) > 0
	if isOwn {
		in = append(f.in, fresh...)
	}
	if f.phase == phaseHead && !f.isHeld {
		in = f.takeHead(in)
	}
	if f.phase == phaseBody && !f.isHeld {
		in = f.takeBody(in)
	}

	switch {
	case len(in) == 0 || f.phase >= phaseEnd:
		f.in = nil
	case isOwn:
		f.in = in
	default:
		// The input is in the read buffer that all connections share, which the next read overwrites.
		f.in = bytes.Clone(in)
	}

	switch {
	case f.phase == phaseRun:
		f.feed()
	case f.isHeld:
	case f.phase == phaseHead && f.scanned < len(f.in):
		// The buffer has input that was not searched yet, such as a pipelined request.
		f.wake()
	case !f.eof || f.phase > phaseBody:
		// More input can arrive, or none is needed. The remaining cases handle an EOF before or inside a request.
	case f.phase == phaseHead && f.in == nil:
		f.Closed()
	default:
		f.reject(malformed("the request ends too early"))
	}
	f.watch(len(fresh) > 0)
}

// feed lets the session read part of the request's commands, and schedules another turn of the event loop if more
// remain.
func (f *Front) feed() {
	if f.hasMoreForSession() {
		f.session.Readable()
	}
	if f.hasMoreForSession() {
		f.wake()
	}
}

func (f *Front) hasMoreForSession() bool {
	isSessionReading := f.phase == phaseRun && f.asked.reads
	return isSessionReading && (f.x.commands.len() > f.x.gate || f.isLast())
}

// isLast reports whether the client has finished sending and the session has read all its commands.
func (f *Front) isLast() bool { return f.eof && len(f.in) == 0 && f.x.commands.len() == 0 }

func (f *Front) isBlocked() bool {
	return f.phase == phaseRun && f.session != nil && f.session.IsBlocked()
}

// wake schedules the connection for processing in the next turn of the event loop.
func (f *Front) wake() {
	if !f.isWoken {
		f.isWoken = true
		f.site.woken = append(f.site.woken, f)
		f.site.bell.Ring()
	}
}

// watch updates the socket's read and write interest, and reports the Front's memory use to the session. The argument
// isActive is true if the client has just sent data.
func (f *Front) watch(isActive bool) {
	if f.phase == phaseClosed {
		return
	}

	if want := (interest{f.wantsInput(), f.asked.writes || f.unsent != nil}); want != f.watched {
		f.watched = want
		f.Socket.WantRead(want.reads)
		f.Socket.WantWrite(want.writes)
	}

	held := cap(f.in) + cap(f.unsent)
	if f.body != nil && f.body.refusal == "" {
		held += f.body.memory()
	}
	if f.x != nil {
		held += f.x.commands.len() + cap(f.x.out.body) + cap(f.x.list.after) + cap(f.x.list.binary)
	}
	isReceivingRequest := isActive && f.phase <= phaseBody
	if f.session != nil && (held != f.held || isReceivingRequest) {
		f.held = held
		f.session.Holds(held)
	}
}

// wantsInput reports whether the socket should be read. While a request is being served, aheadMax limits the input.
func (f *Front) wantsInput() bool {
	if f.eof || f.isHeld {
		return false
	}

	awaitsClient := f.phase <= phaseBody || f.phase == phaseEnd
	if awaitsClient || len(f.in) < aheadMax {
		return true
	}
	return f.asked.reads && f.isBlocked()
}

// flush sends the part of the response that is ready. It returns false if the connection is broken.
func (f *Front) flush(complete bool) (ok bool) {
	s := f.site
	out := &f.x.out
	out.closes = out.closes || s.host.IsLeaving()
	f.unsent = out.flush(s.buffer(f.unsent), complete, f.x.isStream(), s)
	if out.begun {
		s.release(&out.head)
		s.release(&out.body)
	}

	if complete {
		f.phase = phaseResponded
		f.closes = out.closes
		f.endExchange()
	}

	ok = f.send()
	needsAnotherTurn := f.closes || f.eof || len(f.in) > 0 || f.unsent != nil
	switch {
	case !complete:
	case needsAnotherTurn:
		f.wake()
	default:
		f.phase = phaseHead
	}
	return ok
}

// send writes as much pending output as the socket accepts. It returns false if the connection is broken.
func (f *Front) send() (ok bool) {
	if f.sent < len(f.unsent) {
		n, err := f.Socket.Write(f.unsent[f.sent:])
		f.sent += n
		if err != nil {
			return false
		}
	}
	if f.sent == len(f.unsent) {
		f.site.release(&f.unsent)
		f.sent = 0
	}
	return true
}

func (f *Front) hasSentAll() bool { return f.unsent == nil && !f.withholdsByte }

func (f *Front) endExchange() {
	if f.x != nil {
		f.site.endExchange(f.x)
	}
	if f.upload != nil {
		f.upload.EndBody()
	}
	f.x = nil
	f.body = nil
	f.upload = nil
}

// end ends the connection after its last response.
func (f *Front) end() {
	if f.eof || f.Socket.CloseWrite() != nil {
		f.Closed()
		return
	}
	f.phase = phaseEnd
	f.in = nil
	f.site.after(endPause, &f.site.endings, f)
}

// comment sends a keepalive comment on a stream of server-sent events, and schedules the next comment.
func (f *Front) comment() {
	if f.phase != phaseRun {
		return
	}
	f.site.after(commentPause, &f.site.streams, f)
	if f.unsent == nil && f.x.reader.isBetween() {
		f.x.out.body = append(f.site.buffer(f.x.out.body), ":\n\n"...)
		if !f.flush(false) {
			f.Closed()
		}
		f.watch(false)
	}
}
