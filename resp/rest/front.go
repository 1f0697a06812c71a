package rest

import (
	"bytes"
	"errors"
	"io"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// Front is one connection. To the reactor it is the owner of a socket: Readable, Writable and Closed. To its session it
// is the socket (front_session.go).
type Front struct {
	Socket
	site    *Site
	session Session // nil: it has ended
	phase   phase

	in      []byte // received, and not looked at; or the beginning of a head
	scanned int    // of that head
	eof     bool   // the client sends no more
	ownHost string // the last name that was found to be this machine's

	body     *body
	x        *exchange
	unsent   []byte
	sent     int  // of unsent
	keepsOne bool // the session's next byte was taken before (H5)
	closes   bool // after the response

	asked, watched interest // of the session, and at the socket
	held           int      // bytes, as the session knows them
	isWoken        bool
	isHeld         bool          // The session cannot yet judge the login in f.in, or has no memory for the body.
	resume         func()        // ends isHeld
	upload         input.Session // the session, if it was asked to admit the present body
	isOrphan       bool
}

type interest struct{ reads, writes bool }

type phase uint8

const (
	phaseHead      phase = iota // waits for a request
	phaseBody                   // for the rest of it
	phasePlan                   // for the background
	phaseRun                    // for replies
	phaseResponded              // for the response to leave
	phaseEnd                    // for the client to close
	phaseClosed
)

// aheadMax is how much is read of what follows the present request. Reading shows when the client has gone, so a client
// that is blocked is read on, within the limits of its session.
const aheadMax = 16 << 10

// Accept returns the Front of a new connection. begin returns its session; nil: that has turned the client away.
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

// Readable reads once, and goes on with what has come.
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
	// More input would exceed the memory for a body. Behind a head, it would need a later read of the users, so the
	// request might never begin.
	if f.isHeld {
		return
	}
	n, err := f.Socket.Read(room)
	if session, waits := f.session.(waitingSession); waits && n > 0 {
		session.Received()
	}
	if !f.eof && errors.Is(err, io.EOF) {
		f.eof = true
		if session, ok := f.session.(eofListener); ok {
			session.NoteEOF()
		}
	}
	switch {
	case err != nil && (!f.eof || f.phase == phaseEnd):
		f.Closed()
	case f.phase == phaseEnd:
	case f.phase == phaseRun && int64(len(f.in)) > max(f.site.host.Limits().Request, aheadMax):
		f.Closed() // A blocked client has sent more than client-query-buffer-limit.
	case f.phase == phaseRun && f.x.kind == kindEvents:
		f.goOn(nil)
	default:
		f.goOn(room[:n])
	}
}

// Writable goes on with sending.
func (f *Front) Writable() {
	if f.phase != phaseClosed && !f.send() {
		f.Closed()
	}
	if f.session != nil && f.asked.writes {
		f.session.Writable()
	}
	f.goOn(nil)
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

// goOn does what can be done now, for one request at most. fresh has just been read.
func (f *Front) goOn(fresh []byte) {
	if f.phase == phaseResponded && f.hasSentAll() {
		if f.phase = phaseHead; f.closes {
			f.end()
		}
	}
	in, isOwn := fresh, len(f.in) > 0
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
		f.in = bytes.Clone(in)
	}
	switch {
	case f.phase == phaseRun:
		f.feed()
	case f.isHeld:
	case f.phase == phaseHead && f.scanned < len(f.in):
		f.wake()
	case !f.eof || f.phase > phaseBody:
	case f.phase == phaseHead && f.in == nil:
		f.Closed()
	default:
		f.reject(malformed("the request ends too early"))
	}
	f.watch(len(fresh) > 0)
}

// feed has the session read its commands, a piece in each turn.
func (f *Front) feed() {
	if f.hasMoreForSession() {
		f.session.Readable()
	}
	if f.hasMoreForSession() {
		f.wake()
	}
}

func (f *Front) hasMoreForSession() bool {
	return f.phase == phaseRun && f.asked.reads && (f.x.commands.len() > f.x.gate || f.isLast())
}

// isLast reports whether the session has all that the client will ever send.
func (f *Front) isLast() bool { return f.eof && len(f.in) == 0 && f.x.commands.len() == 0 }

func (f *Front) isBlocked() bool {
	return f.phase == phaseRun && f.session != nil && f.session.IsBlocked()
}

// wake has goOn called in the next turn.
func (f *Front) wake() {
	if !f.isWoken {
		f.isWoken, f.site.woken = true, append(f.site.woken, f)
		f.site.bell.Ring()
	}
}

// watch tells the socket what to report, and the session what is held. isActive: the client has sent something.
func (f *Front) watch(isActive bool) {
	if f.phase == phaseClosed {
		return
	}
	reads := !f.eof && !f.isHeld && (f.phase <= phaseBody || f.phase == phaseEnd ||
		len(f.in) < aheadMax || f.asked.reads && f.isBlocked())
	if want := (interest{reads, f.asked.writes || f.unsent != nil}); want != f.watched {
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
	if f.session != nil && (held != f.held || isActive && f.phase <= phaseBody) {
		f.held = held
		f.session.Holds(held)
	}
}

// flush sends what there is of the response. It returns false if the connection is broken.
func (f *Front) flush(complete bool) (ok bool) {
	s, out := f.site, &f.x.out
	out.closes = out.closes || s.host.IsLeaving()
	f.unsent = out.flush(s.buffer(f.unsent), complete, f.x.isStream(), s)
	if out.begun {
		s.release(&out.head)
		s.release(&out.body)
	}
	if complete {
		f.phase, f.closes = phaseResponded, out.closes
		f.endExchange()
	}
	ok = f.send()
	switch {
	case !complete:
	case f.closes || f.eof || len(f.in) > 0 || f.unsent != nil:
		f.wake()
	default:
		f.phase = phaseHead
	}
	return ok
}

// send writes what the socket takes. It returns false if the connection is broken.
func (f *Front) send() (ok bool) {
	if f.sent < len(f.unsent) {
		n, err := f.Socket.Write(f.unsent[f.sent:])
		if f.sent += n; err != nil {
			return false
		}
	}
	if f.sent == len(f.unsent) {
		f.site.release(&f.unsent)
		f.sent = 0
	}
	return true
}

func (f *Front) hasSentAll() bool { return f.unsent == nil && !f.keepsOne }

func (f *Front) endExchange() {
	if f.x != nil {
		f.site.endExchange(f.x)
	}
	if f.upload != nil {
		f.upload.EndBody()
	}
	f.x, f.body, f.upload = nil, nil, nil
}

// end ends the connection after its last response.
func (f *Front) end() {
	if f.eof || f.Socket.CloseWrite() != nil {
		f.Closed()
		return
	}
	f.phase, f.in = phaseEnd, nil
	f.site.after(endPause, &f.site.endings, f)
}

// comment sends one in a stream of events.
func (f *Front) comment() {
	if f.phase != phaseRun {
		return
	}
	f.site.after(commentPause, &f.site.streams, f)
	if f.unsent == nil && f.x.reader.isBetween() {
		if f.x.out.body = append(f.site.buffer(f.x.out.body), ":\n\n"...); !f.flush(false) {
			f.Closed()
		}
		f.watch(false)
	}
}
