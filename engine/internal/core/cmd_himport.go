package core

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A fieldset belongs to a connection, which the engine does not know. So the session puts the names of the fields in
// the place of the fieldset's name. The command then means the same in the log, in a transaction and at another shard.

// fieldsetMark begins a list of fields. Each follows as its length, a colon, and its name.
const fieldsetMark = "\x00fields:"

// Fieldset returns what HIMPORT SET takes in the place of the name of a fieldset with these fields.
func Fieldset(fields [][]byte) []byte {
	list := []byte(fieldsetMark)
	for _, field := range fields {
		list = append(append(strconv.AppendInt(list, int64(len(field)), 10), ':'), field...)
	}
	return list
}

// IsFieldset reports whether an argument begins as a result of Fieldset does.
func IsFieldset(arg []byte) bool { return bytes.HasPrefix(arg, []byte(fieldsetMark)) }

// nextField returns the first field of a list, and the list of the others; ok false: there is none.
func nextField(list []byte) (field, rest []byte, ok bool) {
	size, rest, _ := bytes.Cut(list, []byte(":"))
	n, ok := value.ParseInt(size)
	if !ok || n < 0 || n > int64(len(rest)) {
		return nil, list, false
	}
	return rest[:n], rest[n:], true
}

var _ = command("himport", -2, CatHash, nil).from(4)
var _ = command("himport|help", 2, Loading|Stale|CatHash, cmdHelp).from(4)
var _ = command("himport|set", -5, Write|DenyOOM|CatHash, cmdHimportSet,
	KeyAt(2, KeyOW|KeyUpdate)).With(UsesFieldsets).from(4)

func cmdHimportSet(c *Call) {
	key, values := c.Args[2], c.Args[4:]
	_, found, ok := c.Find(key, value.TypeHash)
	if !ok {
		return
	}
	list, isList := bytes.CutPrefix(c.Args[3], []byte(fieldsetMark))
	fields, rest := 0, list
	for _, rest, ok = nextField(rest); ok; _, rest, ok = nextField(rest) {
		fields++
	}
	switch {
	case !isList || len(rest) > 0:
		c.Err("ERR no such fieldset")
		return
	case fields != len(values):
		c.Err("ERR value count does not match fieldset field count")
		return
	case found:
		defer c.blessAgain(key, c.isBlessed(key))
		c.Delete(key)
	}
	h := c.editHash(key, record{}, false)
	for _, val := range values {
		var field []byte
		field, list, _ = nextField(list)
		h.Set(field, val)
		c.did(stepsFor(len(field) + len(val)))
	}
	c.save(key, h.Stored())
	c.Notify(NotifyHash, "hset", key)
	c.OK()
}
