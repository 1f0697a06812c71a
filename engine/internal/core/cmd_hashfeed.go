package core

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// sendsField says what has become of a field of a hash; set: also of its value.
func (c *Call) sendsField(key []byte, h *value.Hash, field []byte, set bool) {
	if !sendsElement(c, key, len(key)) {
		return
	}
	v, has := h.Get(field)
	if !has {
		c.sends("HDEL", key, field)
		return
	}
	if set {
		c.sends("HSET", key, field, v.Append(nil))
	}
	if ms := h.Deadline(field); ms != 0 {
		c.sends("HPEXPIREAT", key, strconv.AppendInt(nil, ms, 10), []byte("FIELDS"), []byte("1"), field)
	} else if !set {
		c.sends("HPERSIST", key, []byte("FIELDS"), []byte("1"), field)
	}
}
