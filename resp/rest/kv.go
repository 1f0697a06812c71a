package rest

import (
	"bytes"
	"strconv"

	"github.com/zeebo/xxh3"
)

// A key as a resource: /kv/KEY. Its ETag is the DIGEST of its value, so conditions need no state of their own.

// key returns the percent-encoded key in a /kv/KEY path. The result isKV is false for any other path.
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
	errNoKey fault = "ERR there is no such key"

	digestSize = 16
	hexDigits  = "0123456789abcdef"
)

// planKey translates a request for /kv/KEY into one command. An empty key requests the list of keys.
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
		p.conditions = parseConditions(bytes.Clone(h.fields[fieldIfMatch]), bytes.Clone(h.fields[fieldIfNoneMatch]))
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
	p.kind = kindPut
	p.digest = digestOf(value)
	r.word("SET")
	r.words = append(r.words, key, value)
	if ttl != nil {
		r.word("EX")
		r.words = append(r.words, ttl)
	}
	option, digests, f := h.writeCondition()
	r.addCondition(option, digests)
	return f
}

func (r *planner) planDelete(p *plan, h *head, key []byte) fault {
	option, digests, f := h.writeCondition()
	p.kind = kindDelete
	p.mustExist = h.has(fieldIfMatch)
	if digests == nil {
		r.word("DEL")
		r.words = append(r.words, key)
		return f
	}
	r.word("DELEX")
	r.words = append(r.words, key)
	r.addCondition(option, digests)
	return f
}

func (r *planner) addCondition(option string, digests []byte) {
	if option != "" {
		r.word(option)
	}
	if digests != nil {
		r.words = append(r.words, digests)
	}
}

// digestOf returns the XXH3 hash of a value, as the DIGEST command computes it.
func digestOf(value []byte) uint64 {
	if len(value) <= pieceMax {
		return xxh3.Hash(value)
	}
	h := xxh3.New()
	for ; len(value) > 0; value = value[min(len(value), pieceMax):] { // in pieces, to allow preemption
		_, _ = h.Write(value[:min(len(value), pieceMax)]) // it never fails
	}
	return h.Sum64()
}

// keyReplies builds the HTTP response to a /kv/KEY request from the command's reply.
type keyReplies struct {
	*exchange
	tag  [digestSize]byte
	got  int   // bytes of tag received so far
	ttl  int64 // in milliseconds; negative if the key does not expire
	sent bool  // the string being read is the response body
}

// value sets the response's status and headers from the reply to a write, or from an element of the GETMETA reply,
// which holds the digest, the TTL and the value.
func (k *keyReplies) value(v *value) {
	k.sent = false
	switch {
	case v.kind == '-':
		k.refuse(fault(v.line))
	case v.isNull() && k.kind == kindGet: // a precondition does not apply to a request that fails without it
		k.refuse(errNoKey)
	case v.isNull(), k.mustExist && v.n == 0:
		k.refuse(errCondition)
	case k.kind != kindGet:
		// For existing clients, a PUT that creates a key also gets 204, where RFC 9110 asks for 201.
		k.out.begin(204, "")
		if k.kind == kindPut {
			// The ETag is the 64-bit digest in hexadecimal, with the most significant digit first.
			for i := range k.tag {
				k.tag[i] = hexDigits[k.digest>>(60-4*i)&15]
			}
			k.addTag()
		}
	case v.depth == 0, v.index == 0:
		// The array's header needs no action, and the digest arrives as text, which fills k.tag.
	case v.index == 1:
		k.ttl = v.n
	case k.match.present && !k.match.matches(k.tag[:]):
		k.refuse(errCondition)
	case k.noneMatch.matches(k.tag[:]):
		k.out.begin(304, "")
		k.addTag()
	default:
		k.out.begin(200, typeBytes)
		k.out.length = v.n
		k.sent = true
		k.addTag()
	}
}

// addTag adds the ETag header to the response, and the TTL header for a read of an expiring key.
func (k *keyReplies) addTag() {
	h := append(append(append(k.out.head, `ETag: "`...), k.tag[:]...), "\"\r\n"...)
	if k.kind == kindGet && k.ttl >= 0 {
		h = append(strconv.AppendInt(append(h, "TTL: "...), (k.ttl+500)/1000, 10), "\r\n"...) // rounded as by TTL
	}
	k.out.head = h
}

func (k *keyReplies) text(p []byte) {
	k.got += copy(k.tag[k.got:], p)
	if k.sent && !k.out.bare {
		k.out.body = append(k.out.body, p...)
	}
}

func (k *keyReplies) textEnd()     {}
func (k *keyReplies) arrayEnd(int) {}
