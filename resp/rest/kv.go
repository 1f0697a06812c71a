package rest

import (
	"bytes"
	"strconv"

	"github.com/zeebo/xxh3"
)

// A key as a resource: /kv/KEY. Its ETag is the DIGEST of its value, so conditions need no state of their own.

// key returns what follows /kv/ in the path, still escaped.
func (h *head) key() (key []byte, isKV bool) {
	if string(h.path) == "/kv" {
		return nil, true
	}
	if key, isKV = bytes.CutPrefix(h.path, []byte("/kv/")); !isKV {
		return nil, false
	}
	return key, true
}

const (
	errNoKey      fault = "ERR there is no such key"
	errCondition  fault = "ERR the key does not meet the condition"
	errConditions fault = `ERR a write takes If-Match or If-None-Match with * or one "TAG", and DELETE only the first`

	listUsual = 1000
	listMax   = 10_000
)

func (r *planner) planKey(p *plan, h *head, key, body []byte) fault {
	p.raw = false
	if len(key) == 0 {
		return r.planList(p, h)
	}
	var ttl []byte
	for q, rest, ok := nextParameter(h.query); ok; q, rest, ok = nextParameter(rest) {
		switch seconds, _ := decimal(q.value); {
		case string(q.name) == tokenParameter:
		case string(q.name) != "ttl" || !h.is("PUT") || ttl != nil:
			return "ERR the only query parameter of a key is ttl=SECONDS, for PUT; write a ? in a key as %3F"
		case seconds == 0:
			return "ERR ttl must be a positive number of seconds"
		default:
			ttl = bytes.TrimLeft(q.value, "0")
		}
	}
	key = r.unescaped(key, false)
	if h.is("GET") || h.is("HEAD") {
		p.kind = kindGet
		p.ifMatch, p.noneMatch = bytes.Clone(h.fields[fieldIfMatch]), bytes.Clone(h.fields[fieldIfNoneMatch])
		r.word("GETMETA")
		r.words = append(r.words, key)
		p.commands.command(r.words...)
		return ""
	}
	f := r.beginOnce(h)
	if f == "" && h.is("PUT") {
		f = r.planPut(p, h, key, body, ttl)
	} else if f == "" {
		f = r.planDelete(p, h, key)
	}
	if f == "" {
		p.commands.command(r.words...)
	}
	return f
}

func (r *planner) planPut(p *plan, h *head, key, value, ttl []byte) fault {
	if int64(len(value)) > r.limits.Argument {
		return errLong
	}
	p.kind, p.digest = kindPut, digestOf(value)
	r.word("SET")
	if r.words = append(r.words, key, value); ttl != nil {
		r.word("EX")
		r.words = append(r.words, ttl)
	}
	match, noneMatch := h.fields[fieldIfMatch], h.fields[fieldIfNoneMatch]
	switch {
	case match != nil && noneMatch != nil:
		return errConditions
	case string(match) == "*":
		r.word("XX")
	case match != nil:
		return r.addDigest("IFDEQ", match, errCondition)
	case string(noneMatch) == "*":
		r.word("NX")
	case noneMatch != nil:
		return r.addDigest("IFDNE", bytes.TrimPrefix(noneMatch, []byte("W/")), "")
	}
	return ""
}

func (r *planner) planDelete(p *plan, h *head, key []byte) fault {
	match := h.fields[fieldIfMatch]
	if p.kind, p.ifMatch = kindDelete, bytes.Clone(match); h.has(fieldIfNoneMatch) {
		return errConditions
	}
	if match == nil || string(match) == "*" {
		r.word("DEL")
		r.words = append(r.words, key)
		return ""
	}
	r.word("DELEX")
	r.words = append(r.words, key)
	return r.addDigest("IFDEQ", match, errCondition)
}

// addDigest adds a condition for one tag. strange is the result for a tag that no value has.
func (r *planner) addDigest(condition string, tag []byte, strange fault) fault {
	const size = 16
	if bytes.Count(tag, []byte(`"`)) != 2 || tag[len(tag)-1] != '"' {
		return errConditions
	}
	if len(tag) != size+2 || tag[0] != '"' || len(bytes.Trim(tag[1:size+1], "0123456789abcdef")) > 0 {
		return strange
	}
	r.word(condition)
	r.words = append(r.words, tag[1:size+1])
	return ""
}

// digestOf is DIGEST.
func digestOf(value []byte) uint64 {
	if len(value) <= pieceMax {
		return xxh3.Hash(value)
	}
	h := xxh3.New()
	for ; len(value) > 0; value = value[min(len(value), pieceMax):] { // so that the goroutine can be stopped
		_, _ = h.Write(value[:min(len(value), pieceMax)]) // it never fails
	}
	return h.Sum64()
}

// planList asks for one key more than the limit, which shows whether there is another page.
func (r *planner) planList(p *plan, h *head) fault {
	var prefix, after []byte
	p.kind, p.limit = kindList, listUsual
	for q, rest, ok := nextParameter(h.query); ok; q, rest, ok = nextParameter(rest) {
		switch string(q.name) {
		case tokenParameter:
		case "prefix":
			prefix = unescape(nil, q.value, true)
		case "after":
			after = unescape([]byte("("), q.value, true)
		case "limit":
			n, _ := decimal(q.value)
			if p.limit = int(n); n < 1 || n > listMax {
				return "ERR limit must be a number from 1 to 10000"
			}
		default:
			return "ERR the query parameters of a list are prefix, after and limit"
		}
	}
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

// keyReplies makes the response for a key.
type keyReplies struct {
	*exchange
	tag  [16]byte
	got  int   // bytes of it
	ttl  int64 // in milliseconds; negative: it has none
	sent bool  // the text that comes is the body
}

// value takes the reply to a write, or a piece of that to GETMETA: the digest, the TTL, and the value.
func (k *keyReplies) value(v *value) {
	k.sent = false
	switch {
	case v.kind == '-':
		k.refuse(fault(v.line))
	case v.isNull() && k.kind == kindGet && k.ifMatch == nil:
		k.refuse(errNoKey)
	case v.isNull(), k.kind == kindDelete && k.ifMatch != nil && v.n == 0:
		k.refuse(errCondition)
	case k.kind != kindGet:
		if k.out.begin(204, ""); k.kind == kindPut {
			for i := range k.tag {
				k.tag[i] = "0123456789abcdef"[k.digest>>(60-4*i)&15]
			}
			k.addTag()
		}
	case v.depth == 0, v.index == 0:
	case v.index == 1:
		k.ttl = v.n
	case k.ifMatch != nil && !k.isListed(k.ifMatch, false):
		k.refuse(errCondition)
	case k.noneMatch != nil && k.isListed(k.noneMatch, true):
		k.out.begin(304, "")
		k.addTag()
	default:
		k.out.begin(200, typeBytes)
		k.out.length, k.sent = v.n, true
		k.addTag()
	}
}

// addTag adds the fields ETag and TTL.
func (k *keyReplies) addTag() {
	h := append(append(append(k.out.head, `ETag: "`...), k.tag[:]...), "\"\r\n"...)
	if k.kind == kindGet && k.ttl >= 0 {
		h = append(strconv.AppendInt(append(h, "TTL: "...), (k.ttl+500)/1000, 10), "\r\n"...) // rounded as by TTL
	}
	k.out.head = h
}

// isListed reports whether the value has one of some tags. weak: those with W/ count, too.
func (k *keyReplies) isListed(tags []byte, weak bool) bool {
	for tag := range bytes.SplitSeq(tags, []byte(",")) {
		if tag = trim(tag); weak {
			tag = bytes.TrimPrefix(tag, []byte("W/"))
		}
		if string(tag) == "*" || string(tag) == `"`+string(k.tag[:])+`"` {
			return true
		}
	}
	return false
}

func (k *keyReplies) text(p []byte) {
	if k.got += copy(k.tag[k.got:], p); k.sent && !k.out.bare {
		k.out.body = append(k.out.body, p...)
	}
}

func (k *keyReplies) textEnd()     {}
func (k *keyReplies) arrayEnd(int) {}

// listReplies makes a page of keys of the reply to RANGE.
type listReplies struct {
	*exchange
	keys  int    // of the reply
	index int    // of the key that comes
	after []byte // the last key of a page that is not the last, in JSON
}

func (l *listReplies) value(v *value) {
	switch l.index = v.index; {
	case v.kind == '-':
		l.refuse(fault(v.line))
	case v.depth == 0:
		l.out.begin(200, typeJSON)
		l.out.body, l.keys = append(l.out.body, `{"keys":[`...), int(v.n)
	case l.index < l.limit:
		if l.index > 0 {
			l.out.body = append(l.out.body, ',')
		}
		l.add(append(l.out.body, '"'))
	}
}

// add makes body the body, which was longer before.
func (l *listReplies) add(body []byte) {
	if l.index == l.limit-1 && l.keys > l.limit {
		l.after = append(l.after, body[len(l.out.body):]...)
	}
	l.out.body = body
}

func (l *listReplies) text(p []byte) {
	if l.index < l.limit {
		l.add(l.encoder.add(l.out.body, p))
	}
}

func (l *listReplies) textEnd() {
	if l.index < l.limit {
		l.add(append(l.encoder.end(l.out.body), '"'))
	}
}

func (l *listReplies) arrayEnd(int) {
	if l.out.body = append(l.out.body, ']'); l.after != nil {
		l.out.body = append(append(l.out.body, `,"after":`...), l.after...)
	}
	l.out.body = append(l.out.body, '}')
}
