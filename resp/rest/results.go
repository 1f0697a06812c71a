package rest

import (
	"bytes"
	"cmp"
	"strings"
)

// exchange holds the state of one HTTP request in progress and of its response.
type exchange struct {
	plan
	out     response
	reader  replyReader
	encoder encoder
	sink    sink // converts the replies; chosen by the kind of request

	session Session // the session that is replying; set only during take
	hasRun  bool    // the session has got commands
	results results
	key     keyReplies
	list    listReplies
	events  events
}

// begin selects the converter that turns the request's replies into the HTTP response.
func (x *exchange) begin() {
	x.encoder = encoder{base64: x.base64}
	switch {
	case x.kind == kindEvents:
		x.events = events{exchange: x}
		x.sink = &x.events
	case x.kind == kindList:
		x.list = listReplies{exchange: x}
		x.sink = &x.list
	case x.kind >= kindGet:
		x.key = keyReplies{exchange: x}
		x.sink = &x.key
	case x.raw:
		x.sink = (*rawReplies)(x)
	default:
		x.results = results{exchange: x}
		x.sink = &x.results
	}
}

// take converts RESP reply bytes into response data, and reports whether the response is complete.
func (x *exchange) take(p []byte) (complete bool) {
	for len(p) > 0 && x.replies > 0 {
		n, ended := x.reader.read(p, x.sink)
		if x.raw {
			x.out.body = append(x.out.body, p[:n]...)
		}
		p = p[n:]
		if ended && !x.isStream() {
			x.replies--
		}
	}
	if x.replies <= 0 && x.kind == kindPipeline && !x.raw {
		x.out.body = append(x.out.body, ']')
	}
	return x.replies <= 0
}

// isStream reports whether the response is an open-ended stream of server-sent events.
func (x *exchange) isStream() bool { return x.kind == kindEvents && x.out.status == 200 }

// statusOf returns the HTTP status for an error reply. A script's error always gives 400, because a script can imitate
// the server's refusals after it has already written data.
func (x *exchange) statusOf(f fault) int {
	if x.session != nil && x.session.ScriptFailed() {
		return 400
	}
	return statusOf(f)
}

// refuse makes the response an error.
func (x *exchange) refuse(f fault) {
	status := x.statusOf(f)
	if x.kind >= kindGet && strings.HasPrefix(string(f), "WRONGTYPE ") {
		status = 409
	}
	x.out.begin(status, typeJSON)
	x.out.body = appendError(x.out.body, []byte(f))
}

// results converts replies into JSON. Each reply becomes {"result": ...} or {"error": ...}, and a pipeline or
// transaction becomes an array of these objects.
type results struct {
	*exchange
	top     int   // the nesting depth of results: 1 in the reply to EXEC, otherwise 0
	skips   bool  // the current value is omitted from the response
	count   int   // number of results so far
	depth   int   // the nesting depth of the string being read
	refusal fault // the first error that prevented the transaction from running
}

// value writes the beginning of a RESP value as JSON. A value at the depth r.top begins an object
// {"result": ...} or {"error": ...}.
func (r *results) value(v *value) {
	isHandled := v.depth == 0 && r.frames(v)
	belongsToOnce := r.once && v.depth == 1 && v.index == 0
	r.skips = isHandled || belongsToOnce
	if r.skips {
		return
	}

	b := r.out.body
	followsResult := v.depth == r.top && r.count > 0
	followsElement := v.depth > r.top && v.index > 0
	if followsResult || followsElement {
		b = append(b, ',')
	}
	if v.depth == r.top {
		r.count++
		if v.kind != '-' {
			b = append(b, `{"result":`...)
		}
	}

	switch r.depth = v.depth; {
	case v.kind == '-':
		b = appendError(b, v.line)
	case v.isNull():
		b = r.end(append(b, "null"...), v.depth)
	case v.kind == ':':
		b = r.end(append(b, v.line...), v.depth)
	case v.kind == '*':
		b = append(b, '[')
	default: // client libraries decode every string from base64, except a top-level OK
		isTopLevelOK := v.depth <= r.top && v.kind == '+' && string(v.line) == "OK"
		r.encoder.base64 = r.base64 && !isTopLevelOK
		b = append(b, '"')
	}
	r.out.body = b
}

// frames handles a top-level reply, and starts the response if necessary. It returns true if the reply is fully
// handled and must not be written as a result.
func (r *results) frames(v *value) bool {
	switch {
	case r.kind == kindTransaction:
		r.ofTransaction(v)
		return true
	case r.kind == kindCommand && v.kind == '-':
		r.refuse(fault(v.line))
		return true
	case r.count > 0:
		// An earlier result has started the response.
	case r.kind == kindPipeline:
		r.out.begin(200, typeJSON)
		r.out.body = append(r.out.body, '[')
	default:
		r.out.begin(200, typeJSON)
	}
	return false
}

// ofTransaction handles the reply to MULTI, to a queued command or to EXEC.
func (r *results) ofTransaction(v *value) {
	if v.kind == '-' {
		cause := bytes.TrimPrefix(v.line, []byte("EXECABORT Transaction discarded because of: "))
		r.refusal = cmp.Or(r.refusal, fault(cause))
	}
	// MULTI has failed. Drop the remaining commands, which would otherwise run outside a transaction.
	if r.gate > 0 && v.kind == '-' {
		r.commands = commands{}
		r.replies = 1
	}

	// r.gate withholds the commands after MULTI until this function has seen the first reply.
	switch r.gate = 0; {
	case r.replies > 1:
		// Only the last reply, normally that of EXEC, starts the response.
	case v.kind == '*' && !v.isNull():
		r.out.begin(200, typeJSON)
		r.out.body = append(r.out.body, '[')
		r.top = 1
	default:
		r.refuse(cmp.Or(r.refusal, "ERR the transaction has not run"))
	}
}

// end closes the {"result": ...} object if the value that has just ended is a whole result, not a nested element.
func (r *results) end(b []byte, depth int) []byte {
	if depth == r.top {
		return append(b, '}')
	}
	return b
}

func (r *results) text(p []byte) {
	if !r.skips {
		r.out.body = r.encoder.add(r.out.body, p)
	}
}

func (r *results) textEnd() {
	if !r.skips {
		r.out.body = r.end(append(r.encoder.end(r.out.body), '"'), r.depth)
	}
}

func (r *results) arrayEnd(depth int) { r.out.body = r.end(append(r.out.body, ']'), depth) }

// rawReplies is the sink for responses in RESP2 format. It only sets the HTTP status, because the replies are copied
// into the body unchanged.
type rawReplies exchange

func (r *rawReplies) value(v *value) {
	switch {
	case r.out.status != 0:
	case v.kind == '-' && r.kind == kindCommand:
		r.out.begin((*exchange)(r).statusOf(fault(v.line)), typeBytes)
	default:
		r.out.begin(200, typeBytes)
	}
}

func (r *rawReplies) text([]byte)  {}
func (r *rawReplies) textEnd()     {}
func (r *rawReplies) arrayEnd(int) {}
