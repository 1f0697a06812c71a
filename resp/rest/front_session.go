package rest

import (
	"bytes"
	"io"
	"net"

	"github.com/laurocaetano/foxtail/resp/wire"
)

// This file has the methods that a session calls on its Front. They never make the session read or write reentrantly;
// such work waits for the next turn of the event loop.

// Read gives the session the next bytes of the request's commands, encoded in RESP.
func (f *Front) Read(p []byte) (n int, err error) {
	if f.phase != phaseRun {
		return 0, nil
	}
	x := f.x
	if f.isLast() {
		return 0, io.EOF
	}
	n = x.commands.read(p[:min(len(p), x.commands.len()-x.gate)])
	x.hasRun = x.hasRun || n > 0
	if x.commands.len() == 0 {
		f.site.release(&x.commands.last)
		x.commands = commands{}
	}
	return n, nil
}

// TakeBlob returns the argument that Read would return next, if it has this size and lies in a Blob. Read then
// continues behind it.
func (f *Front) TakeBlob(size int) (b wire.Blob, ok bool) {
	if f.phase != phaseRun || f.x.commands.len()-f.x.gate < size {
		return wire.Blob{}, false
	}
	if b, ok = f.x.commands.takeBlob(size); ok {
		f.watch(false) // the session counts the memory from now on
	}
	return b, ok
}

// Write accepts RESP replies from the session and translates them into the HTTP response.
func (f *Front) Write(p []byte) (n int, err error) {
	if f.phase == phaseClosed || !f.send() {
		return 0, net.ErrClosed
	}

	switch {
	case f.unsent != nil:
		return 0, nil
	case f.withholdsByte:
		// The previous call has consumed p[0], but has reported that byte as unwritten (see below).
		f.withholdsByte = false
		n = 1
		if f.phase == phaseResponded {
			f.wake()
		}
	case f.phase == phaseHead && f.session == nil: // the client is turned away
		f.reject(fault(bytes.TrimSpace(p[1:])))
		return len(p), nil
	}
	if f.phase != phaseRun || n == len(p) {
		return len(p), nil
	}

	x := f.x
	piece := p[n:min(len(p), pieceMax)]
	x.out.body = f.site.buffer(x.out.body)
	if !x.out.begun {
		x.out.head = f.site.buffer(x.out.head)
	}

	wasStream := x.isStream()
	x.session = f.session
	complete := x.take(piece)
	x.session = nil
	if !wasStream && x.isStream() {
		f.site.after(commentPause, &f.site.streams, f)
	}

	if !f.flush(complete) {
		return n, net.ErrClosed
	}
	if f.hasMoreForSession() { // MULTI has succeeded, so the rest of the transaction may follow
		f.wake()
	}

	// While output is pending, report the last byte as unwritten. Otherwise the session could end in the middle of the
	// response, and would not notice a client that does not read (H5).
	n += len(piece)
	if f.unsent != nil {
		f.withholdsByte = true
		n--
	}
	f.watch(false)
	return n, nil
}

// IsFlushed reports whether the operating system has taken all that was written of the response.
func (f *Front) IsFlushed() bool {
	sock, isBuffered := f.Socket.(interface{ IsFlushed() bool })
	return f.unsent == nil && (!isBuffered || sock.IsFlushed())
}

// WantRead records whether the session is ready to read commands.
func (f *Front) WantRead(on bool) {
	f.asked.reads = on
	if f.hasMoreForSession() {
		f.wake()
	}
	f.watch(false)
}

// WantWrite records whether the session has replies waiting to be written.
func (f *Front) WantWrite(on bool) {
	f.asked.writes = on
	f.watch(false)
}

// CloseWrite finishes the current response and shuts down the sending side. The Front closes the connection after
// endPause, which gives the client time to read.
func (f *Front) CloseWrite() error {
	f.endResponse()
	if f.phase < phaseEnd {
		f.Socket.CloseWrite() // if it fails, so does the next read
		f.phase = phaseEnd
		f.site.after(endPause, &f.site.endings, f)
	}
	f.watch(false)
	return nil
}

// Close is called when the session has ended.
func (f *Front) Close() error {
	s := f.site
	f.session = nil
	f.asked = interest{}
	f.isHeld = false
	f.endResponse()
	if f.phase != phaseResponded || f.unsent != nil || s.orphans >= orphansMax {
		f.Closed()
		return nil
	}
	f.isOrphan = true
	s.orphans++
	f.end()
	f.watch(false)
	return nil
}

const (
	errCutOff fault = "UNCERTAIN the connection was ended by the server, and the request may have been applied"
	errNotRun fault = "TRYAGAIN the connection was ended by the server, and the request was not applied"
)

// endResponse finishes the pending response when the session ends (H4). It ends an event stream, or sends an error
// that says whether the request may have run. A partly sent response stays truncated.
func (f *Front) endResponse() {
	switch x := f.x; {
	case x == nil && (f.phase != phaseHead || f.in == nil):
	case x != nil && x.isStream() && x.reader.isBetween():
		x.out.closes = true
		f.flush(true) // a broken connection is closed next
	case x != nil && x.out.begun: // the client sees that its body is cut
	case x != nil && x.hasRun:
		f.last(errCutOff)
	default:
		f.last(errNotRun)
	}
}

func (f *Front) last(problem fault) {
	if f.x == nil {
		f.x = f.site.newExchange()
		f.x.out.bare = isHEAD(f.in)
	}
	f.x.out.closes = true
	f.x.refuse(problem)
	f.flush(true) // a broken connection is closed next
}
