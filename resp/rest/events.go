package rest

import "bytes"

// events converts pub/sub and MONITOR messages into server-sent events, such as "data: message,CHANNEL,TEXT" followed
// by an empty line.
type events struct {
	*exchange
	afterCR bool // the previous byte was CR, so a following LF starts no new line
}

// value begins a RESP value in a stream of server-sent events. Each reply becomes a "data:" line, with commas between
// its elements. The first reply decides the HTTP status, which is 0 until then.
func (e *events) value(v *value) {
	if e.out.status == 0 {
		if v.kind == '-' {
			e.refuse(fault(v.line))
			return
		}
		e.out.begin(200, "text/event-stream")
		e.out.head = append(e.out.head, "X-Accel-Buffering: no\r\n"...) // or nginx would buffer the events
	}

	b := e.out.body
	if v.depth == 0 {
		b = append(b, "data: "...)
	} else if v.index > 0 {
		b = append(b, ',')
	}
	if v.kind == ':' || v.kind == '-' {
		b = append(b, v.line...)
	}
	e.out.body = b
	e.afterCR = false

	// No text follows an integer, an error or a null, so these values end here.
	if v.kind == ':' || v.kind == '-' || v.isNull() {
		e.textEnd()
	}
}

// text appends part of a message to the event. Each line gets its own "data: " prefix, so that a message cannot inject
// other event fields.
func (e *events) text(p []byte) {
	for len(p) > 0 {
		n := bytes.IndexAny(p, "\r\n")
		if n < 0 {
			e.out.body = append(e.out.body, p...)
			e.afterCR = false
			return
		}
		if n > 0 || p[0] == '\r' || !e.afterCR {
			e.out.body = append(append(e.out.body, p[:n]...), "\ndata: "...)
		}
		e.afterCR = p[n] == '\r'
		p = p[n+1:]
	}
}

func (e *events) textEnd() { e.arrayEnd(e.reader.v.depth) }

func (e *events) arrayEnd(depth int) {
	if depth == 0 {
		e.out.body = append(e.out.body, "\n\n"...)
	}
}
