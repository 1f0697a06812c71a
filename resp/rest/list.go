package rest

import (
	"bytes"
	"encoding/base64"
	"strconv"
)

// Listing keys: GET /kv/. A client passes the "after" of a page back unchanged to get the next page. If JSON cannot
// show the last key as it is, "after" is a cursor: cursorMark and the key, in base64.

const (
	listUsual = 1000
	listMax   = 10_000

	cursorMark   = "foxtail-key:" // a multiple of three bytes, so that the key's own base64 can follow cursorPrefix
	cursorPrefix = "Zm94dGFpbC1rZXk6"
)

// keyOfCursor decodes the "after" query parameter into a key. It also accepts a cursor that is already decoded from
// base64, because a client that requests base64 may decode every string of the response.
func keyOfCursor(after []byte) []byte {
	if encoded, found := bytes.CutPrefix(after, []byte(cursorPrefix)); found {
		encoded = bytes.ReplaceAll(encoded, []byte(" "), []byte("+")) // if the client has not escaped the cursor
		if key, err := base64.StdEncoding.AppendDecode(nil, encoded); err == nil {
			return key
		}
	}
	return bytes.TrimPrefix(after, []byte(cursorMark))
}

// planList translates GET /kv/ into a RANGE command. It requests one key more than the limit, to detect whether
// another page follows.
func (r *planner) planList(p *plan, h *head) fault {
	var prefix, after []byte
	p.kind = kindList
	p.limit = listUsual
	for q, rest, ok := nextParameter(h.query); ok; q, rest, ok = nextParameter(rest) {
		switch string(q.name) {
		case tokenParameter:
		case "prefix":
			prefix = unescape(nil, q.value, true)
		case "after":
			after = append([]byte("("), keyOfCursor(unescape(nil, q.value, true))...)
		case "limit":
			n, _ := decimal(q.value)
			p.limit = int(n)
			if n < 1 || n > listMax {
				return "ERR limit must be a number from 1 to 10000"
			}
		default:
			return "ERR the query parameters of a list are prefix, after and limit"
		}
	}

	// A list exists but has no ETag, so only the precondition * can match.
	c := h.conditions()
	p.noneMatch.any = c.noneMatch.any
	if c.match.present && !c.match.any {
		return errNoTag
	}

	// As in ZRANGEBYLEX, "[" includes a bound, "(" excludes a bound, and "+" is above all keys.
	from, to := append([]byte("["), prefix...), []byte("+")
	if after != nil && bytes.Compare(after[1:], prefix) >= 0 {
		from = after
	}
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] < 0xff { // the first key that does not have the prefix
			to = append(append([]byte("("), prefix[:n-1]...), prefix[n-1]+1)
			break
		}
	}

	r.word("RANGE")
	r.words = append(r.words, from, to)
	r.word("COUNT", strconv.Itoa(p.limit+1))
	p.commands.command(r.words...)
	return ""
}

// listReplies converts the reply to RANGE into a JSON page of keys. Bytes that are not UTF-8 appear as U+FFFD, and the
// member "binary" then has the exact keys in base64, by their position.
type listReplies struct {
	*exchange
	keys  int // number of keys in the reply
	index int // index of the key being read

	exact  encoder
	binary []byte // the JSON members of "binary", ending with a tentative one for the current key
	member int    // offset in binary of the current key's member
	digits int    // offset in binary of the current key's base64 text

	after []byte // the JSON value of "after": the last key or its cursor; nil on the last page
}

// value begins the JSON page for the array in the reply to RANGE, or begins one key of that page.
func (l *listReplies) value(v *value) {
	switch l.index = v.index; {
	case v.kind == '-':
		l.refuse(fault(v.line))
	case v.depth == 0 && l.noneMatch.any:
		l.out.begin(304, "")
		l.out.bare = true
		l.limit = 0
	case v.depth == 0:
		l.out.begin(200, typeJSON)
		l.out.body = append(l.out.body, `{"keys":[`...)
		l.keys = int(v.n)
	case l.index < l.limit:
		if l.index > 0 {
			l.out.body = append(l.out.body, ',')
		}
		l.add(append(l.out.body, '"'))

		// A key that is not UTF-8 also appears under "binary", as "INDEX":"BASE64". The key's bytes are not known yet,
		// so that member is tentative.
		l.exact = encoder{base64: true}
		l.encoder.replaced = false
		l.member = len(l.binary)
		l.binary = append(strconv.AppendInt(append(l.binary, `,"`...), int64(l.index), 10), `":"`...)
		l.digits = len(l.binary)
	}
}

func (l *listReplies) isAtCursor() bool { return l.index == l.limit-1 && l.keys > l.limit }

// add stores the response body after the caller has appended to it. If the current key is the cursor for the next
// page, the new bytes are also copied to l.after.
func (l *listReplies) add(body []byte) {
	if l.isAtCursor() {
		l.after = append(l.after, body[len(l.out.body):]...)
	}
	l.out.body = body
}

func (l *listReplies) text(p []byte) {
	if l.index < l.limit {
		l.add(l.encoder.add(l.out.body, p))
		l.binary = l.exact.add(l.binary, p)
	}
}

func (l *listReplies) textEnd() {
	if l.index >= l.limit {
		return
	}

	l.add(append(l.encoder.end(l.out.body), '"'))
	l.binary = append(l.exact.end(l.binary), '"')
	if l.isAtCursor() && (l.base64 || l.encoder.replaced || resemblesCursor(l.after[1:])) {
		l.after = append(append(l.after[:1], cursorPrefix...), l.binary[l.digits:]...)
	}
	if !l.encoder.replaced {
		l.binary = l.binary[:l.member]
	}
}

func resemblesCursor(key []byte) bool {
	return bytes.HasPrefix(key, []byte(cursorMark)) || bytes.HasPrefix(key, []byte(cursorPrefix))
}

func (l *listReplies) arrayEnd(int) {
	b := append(l.out.body, ']')
	if len(l.binary) > 0 {
		b = append(append(append(b, `,"binary":{`...), l.binary[1:]...), '}')
	}
	if l.after != nil {
		b = append(append(b, `,"after":`...), l.after...)
	}
	l.out.body = append(b, '}')
}
