package rest

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine"
)

// kind is the type of an HTTP request, which determines how replies are converted into the response.
type kind uint8

const (
	kindCommand kind = iota
	kindPipeline
	kindTransaction
	kindEvents
	kindGet // this kind and the following ones are requests to /kv/
	kindPut
	kindDelete
	kindList
)

// plan holds the commands into which an HTTP request was translated, and the information needed to build the response.
type plan struct {
	kind     kind
	commands commands // the commands that the session has not read yet
	replies  int      // number of replies still expected
	// gate is the number of command bytes that are withheld from the session until MULTI has succeeded. If MULTI
	// failed, the transaction's commands would otherwise run one by one.
	gate int

	base64, raw bool // the client wants base64 strings, or raw RESP2 instead of JSON
	once        bool // the first element of the EXEC reply belongs to ONCE

	// The following fields are for requests to /kv/.
	digest     uint64 // the digest of the value that PUT stores
	conditions        // the preconditions of a GET or HEAD
	mustExist  bool   // DELETE fails if it removes nothing
	limit      int    // the page size for listing keys
}

// planner translates HTTP requests into commands. It reuses its buffers between requests.
type planner struct {
	limits Limits
	words  [][]byte // the arguments of the command being built
	text   []byte   // storage for constant and percent-decoded arguments
}

const (
	errMethod fault = "ERR this method is not allowed for this path"
	errRoot   fault = `ERR POST a command as JSON, such as ["GET", "key"], or use /get/key or /kv/key`
	errOnce   fault = "ERR Idempotency-Key must be SESSION NUMBER, and works for one command, a transaction, " +
		"PUT or DELETE; POST /once/new starts a session"
)

// isEvents reports whether a request asks for a stream of events.
func (h *head) isEvents() bool {
	name, _, _ := bytes.Cut(h.path[1:], []byte("/"))
	return engine.EqualFold(name, "subscribe") || engine.EqualFold(name, "psubscribe") ||
		engine.EqualFold(name, "ssubscribe") || engine.EqualFold(name, "monitor")
}

// hasCommandsInBody reports whether the body is JSON with commands. Any other body is one argument.
func (h *head) hasCommandsInBody() bool {
	path := string(bytes.TrimSuffix(h.path, []byte("/")))
	return path == "" || path == "/pipeline" || path == "/multi-exec"
}

// methods returns the HTTP methods that the request's path supports, for the Allow header.
func (h *head) methods() string {
	switch key, isKV := h.key(); {
	case isKV && len(key) == 0:
		return "GET, HEAD"
	case isKV:
		return "GET, HEAD, PUT, DELETE"
	case h.isEvents():
		return "GET, POST"
	}
	return "GET, HEAD, POST, PUT"
}

func (h *head) takesMethod() bool {
	switch key, isKV := h.key(); string(h.method) {
	case "GET":
		return true
	case "HEAD":
		return !h.isEvents()
	case "POST":
		return !isKV
	case "PUT":
		return len(key) > 0 || !isKV && !h.isEvents()
	case "DELETE":
		return len(key) > 0
	}
	return false
}

// plan translates a request into commands and stores them in p. It may modify body. REQUIRES: h.takesMethod.
func (r *planner) plan(p *plan, h *head, body []byte) (f fault) {
	defer func() { clear(r.words) }()
	r.words = r.words[:0]
	r.text = r.text[:0]
	p.replies = 1

	if f = p.takeForm(h); f != "" {
		return f
	}
	if key, isKV := h.key(); isKV {
		return r.planKey(p, h, key, body)
	}

	if f = h.checkCommand(); f != "" {
		return f
	}
	if f = r.beginOnce(h); f != "" {
		return f
	}

	// r.words now holds the prefix ONCE SESSION NUMBER if the request has an Idempotency-Key, and is empty otherwise.
	json := jsonReader{b: body, limits: r.limits}
	switch string(bytes.TrimSuffix(h.path, []byte("/"))) {
	case "":
		if len(body) == 0 {
			return errRoot
		}
		if _, f = json.command(&p.commands, r.words); f == "" && !json.isAtEnd() {
			return errJSON
		}
		return f
	case "/pipeline":
		p.kind = kindPipeline
		if len(r.words) > 0 {
			return errOnce
		}
		return p.addAll(&json)
	case "/multi-exec":
		return r.planTransaction(p, &json)
	}
	return r.planPath(p, h, body)
}

// takeForm reads the requested result format from the Upstash-Encoding and Upstash-Response-Format headers. The format
// resp2 selects the raw reply.
func (p *plan) takeForm(h *head) fault {
	p.base64 = h.has(fieldEncoding)
	p.raw = engine.EqualFold(h.fields[fieldFormat], "resp2")
	switch {
	case p.base64 && !engine.EqualFold(h.fields[fieldEncoding], "base64"):
		return "ERR Upstash-Encoding must be base64"
	case !p.raw && h.has(fieldFormat) && !engine.EqualFold(h.fields[fieldFormat], "json"):
		return "ERR Upstash-Response-Format must be json or resp2"
	case p.base64 && p.raw:
		return "ERR Upstash-Encoding applies only to JSON results"
	}
	return ""
}

// beginOnce starts the command with ONCE SESSION NUMBER if the request has an Idempotency-Key. It checks only the
// header's syntax; the ONCE command validates the two values.
func (r *planner) beginOnce(h *head) fault {
	if !h.has(fieldIdempotencyKey) {
		return ""
	}
	session, number, _ := bytes.Cut(bytes.Trim(h.fields[fieldIdempotencyKey], `"`), []byte(" "))
	isSession := len(session) > 0 && !engine.EqualFold(session, "new") // ONCE NEW would protect nothing.
	if _, ok := decimal(number); !ok || !isSession {
		return errOnce
	}
	r.word("ONCE")
	r.words = append(r.words, session, number)
	return ""
}

// addAll parses a JSON array of commands and appends them to the plan.
func (p *plan) addAll(json *jsonReader) (f fault) {
	if !json.takes('[') || json.takes(']') {
		return errCommands
	}
	p.replies = 0
	for more := true; more; more = json.takes(',') {
		var name []byte
		switch name, f = json.command(&p.commands, nil); {
		case f == errJSON:
			return errCommands
		case f != "":
			return f
		case p.kind == kindTransaction && isOfTransaction(name):
			return fault("ERR " + string(bytes.ToUpper(name)) + " is not allowed inside a transaction")
		}
		p.replies++
	}
	if !json.takes(']') || !json.isAtEnd() {
		return errCommands
	}
	return ""
}

// isOfTransaction reports whether a command is MULTI, EXEC, DISCARD or WATCH, which would end a transaction or be
// missing from its results.
func isOfTransaction(name []byte) bool {
	return engine.EqualFold(name, "exec") || engine.EqualFold(name, "discard") || engine.EqualFold(name, "multi") ||
		engine.EqualFold(name, "watch")
}

// planTransaction wraps a JSON array of commands in MULTI and EXEC. r.words holds the ONCE command, if there is one.
func (r *planner) planTransaction(p *plan, json *jsonReader) fault {
	if p.raw {
		return "ERR the results of a transaction are available only as JSON"
	}

	p.kind = kindTransaction
	p.once = len(r.words) > 0
	p.commands.command([]byte("MULTI"))
	first := p.commands.len()
	if p.once {
		p.commands.command(r.words...)
	}
	if f := p.addAll(json); f != "" {
		return f
	}
	p.commands.command([]byte("EXEC"))

	// MULTI, EXEC and ONCE have replies of their own.
	p.replies += 2
	if p.once {
		p.replies++
	}

	// The bytes after MULTI are withheld until MULTI has succeeded, or the commands could run one by one.
	p.gate = p.commands.len() - first
	return ""
}

// planPath translates a request whose command is in the URL path, such as /set/key. The body becomes the next
// argument, followed by the query parameters.
func (r *planner) planPath(p *plan, h *head, body []byte) fault {
	if h.isEvents() {
		p.kind = kindEvents
		p.raw = false
		// Any words so far are the ONCE prefix from an Idempotency-Key.
		if len(r.words) > 0 {
			return errOnce
		}
	}

	for rest, more := h.path[1:], true; more; {
		var piece []byte
		piece, rest, more = bytes.Cut(rest, []byte("/"))
		r.words = append(r.words, r.unescaped(piece, false))
	}

	if p.kind != kindEvents { // ignore a subscription's body, for which one library sends []
		if len(body) > 0 || h.is("PUT") {
			r.words = append(r.words, body)
		}
		for q, rest, ok := nextParameter(h.query); ok; q, rest, ok = nextParameter(rest) {
			if string(q.name) == tokenParameter {
				continue
			}
			r.words = append(r.words, r.unescaped(q.name, true))
			if q.hasValue {
				r.words = append(r.words, r.unescaped(q.value, true))
			}
		}
	}

	if int64(len(body)) > r.limits.Argument {
		return errLong
	}
	p.commands.command(r.words...)
	return ""
}

// unescaped percent-decodes a path segment or query part into the planner's buffer, and returns the result.
func (r *planner) unescaped(piece []byte, inQuery bool) []byte {
	from := len(r.text)
	r.text = unescape(r.text, piece, inQuery)
	return r.text[from:]
}

// word appends fixed strings to the arguments of the command being built.
func (r *planner) word(words ...string) {
	for _, w := range words {
		from := len(r.text)
		r.text = append(r.text, w...)
		r.words = append(r.words, r.text[from:])
	}
}
