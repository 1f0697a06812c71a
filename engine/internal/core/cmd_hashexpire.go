package core

import (
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Fields of hashes that expire. As with keys, a relative time counts from the entry's time, and
// a remaining time is shown by the clock of the node that replies.

var _ = command("hexpire", -6, Write|DenyOOM|Fast|CatHash, cmdHexpire, KeyAt(1, KeyRW|KeyUpdate)).from(2)

func cmdHexpire(c *Call) { c.hexpire(expireSeconds) }

var _ = command("hpexpire", -6, Write|DenyOOM|Fast|CatHash, cmdHpexpire, KeyAt(1, KeyRW|KeyUpdate)).from(2)

func cmdHpexpire(c *Call) { c.hexpire(expireMs) }

var _ = command("hexpireat", -6, Write|DenyOOM|Fast|CatHash, cmdHexpireat, KeyAt(1, KeyRW|KeyUpdate)).from(2)

func cmdHexpireat(c *Call) { c.hexpire(expireUnixSeconds) }

var _ = command("hpexpireat", -6, Write|DenyOOM|Fast|CatHash, cmdHpexpireat, KeyAt(1, KeyRW|KeyUpdate)).from(2)

func cmdHpexpireat(c *Call) { c.hexpire(expireUnixMs) }

// What the commands reply for a field.
const (
	fieldAbsent  = -2
	fieldLasting = -1 // it has no deadline
	fieldKept    = 0  // a condition was not met
	fieldChanged = 1
	fieldDeleted = 2 // the deadline is in the past
)

const (
	errNumFields      Error = "ERR Number of fields must be a positive integer"
	errFewFields      Error = "ERR Parameter `numFields` should be greater than 0"
	errNoFields       Error = "ERR Mandatory argument FIELDS is missing or not at the right position"
	errFieldsMismatch Error = "ERR The `numfields` parameter must match the number of arguments"
)

// argFields returns the fields after FIELDS, at argument i, and their number. If it returns false,
// it has replied with an error, which is fault if the number is not a positive one.
func (c *Call) argFields(i int, fault Error) (fields [][]byte, ok bool) {
	if i+1 >= len(c.Args) || !c.ArgIs(i, "fields") {
		c.Err(errNoFields)
		return nil, false
	}
	n, isInt := value.ParseInt(c.Args[i+1])
	fields = c.Args[i+2:]
	switch {
	case !isInt || n < 1:
		c.Err(fault)
		return nil, false
	case n != int64(len(fields)):
		c.Err(errFieldsMismatch)
		return nil, false
	}
	return fields, true
}

// putFieldsLast moves options that follow the fields to before FIELDS, which is at argument i or later. Each field has
// width arguments.
func (c *Call) putFieldsLast(i, width int) {
	for i < len(c.Args) && !c.ArgIs(i, "fields") {
		i++
	}
	if c.Level() < 4 || i+2 >= len(c.Args) {
		return
	}
	n, _ := value.ParseInt(c.Args[i+1])
	if n < 1 || n > int64(len(c.Args)) {
		return
	}
	if end := i + 2 + width*int(n); end < len(c.Args) && isFieldOption(c.Args[end]) {
		c.Args = slices.Concat(c.Args[:i], c.Args[end:], c.Args[i:end])
	}
}

func isFieldOption(arg []byte) bool {
	is := func(word string) bool { return EqualFold(arg, word) }
	return expiryWord(arg) != expireNone ||
		slices.ContainsFunc([]string{"nx", "xx", "gt", "lt", "fnx", "fxx", "keepttl", "persist"}, is)
}

// argFieldDeadline reads the deadline of a field. If it returns false, it has replied with an error.
func (c *Call) argFieldDeadline(i int, unit expireUnit) (unixMs int64, ok bool) {
	n, ok := c.ArgInt(i)
	if !ok {
		return 0, false
	}
	if n < 0 {
		c.Err("ERR invalid expire time, must be >= 0")
		return 0, false
	}
	unixMs, ok = c.toUnixMs(n, unit)
	switch {
	case ok && c.IsFromPrimary(): // a Valkey has later ones
		unixMs = min(unixMs, value.FieldDeadlineMax)
	case !ok || unixMs > value.FieldDeadlineMax:
		c.Err(errInvalidExpire(c.Command()))
		return 0, false
	}
	return unixMs, true
}

func (c *Call) hexpire(unit expireUnit) {
	unixMs, ok := c.argFieldDeadline(2, unit)
	if !ok {
		return
	}
	c.putFieldsLast(3, 1)
	o := expireConditions{nx: c.ArgIs(3, "nx"), xx: c.ArgIs(3, "xx"), gt: c.ArgIs(3, "gt"), lt: c.ArgIs(3, "lt")}
	at := 3
	if o != (expireConditions{}) {
		at++
	}
	fields, ok := c.argFields(at, errFewFields)
	if !ok {
		return
	}
	c.changeFields(fields, fieldChange{unixMs: unixMs, event: "hexpire", decide: c.expiry(unixMs, o)})
}

// expiry returns what decides how fields get a deadline.
func (c *Call) expiry(unixMs int64, o expireConditions) func(deadline int64) int64 {
	return func(deadline int64) int64 {
		switch {
		case deadline == fieldAbsent:
			return fieldAbsent
		case !o.allow(max(deadline, 0), unixMs):
			return fieldKept
		case unixMs <= c.DueMs():
			return fieldDeleted
		}
		return fieldChanged
	}
}

var _ = command("hpersist", -5, Write|Fast|CatHash, cmdHpersist, KeyAt(1, KeyRW|KeyUpdate)).from(2)

func cmdHpersist(c *Call) {
	if fields, ok := c.argFields(2, errNumFields); ok {
		c.changeFields(fields, fieldChange{event: "hpersist", decide: persistence})
	}
}

// persistence decides which fields lose their deadline.
func persistence(deadline int64) int64 {
	if deadline < 0 {
		return deadline
	}
	return fieldChanged
}

// fieldChange is what a command does with each of some fields, or members of a set.
type fieldChange struct {
	decide func(deadline int64) int64 // gets what deadlineOfField returns, and returns one of the codes above
	unixMs int64                      // the deadline after fieldChanged; 0: none
	event  string                     // unless a field is deleted
	values bool                       // the reply has the values, not the codes
}

// changeFields changes fields of the hash at the first argument, and replies with an element for
// each.
func (c *Call) changeFields(fields [][]byte, do fieldChange) {
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	h := value.ReadHash(rec, found)
	changes := anyOf(c, fields, func(field []byte) bool { return do.decide(deadlineOfField(&h, field)) > 0 })
	if changes {
		h = c.editHash(key, rec, true)
	}
	c.Array(len(fields))
	for _, field := range fields {
		c.did(4 * stepsFor(len(field)))
		n := do.decide(deadlineOfField(&h, field))
		if do.values {
			c.fieldValue(&h, field)
		} else {
			c.Int(n)
		}
		switch n {
		case fieldChanged:
			h.SetDeadline(field, do.unixMs)
		case fieldDeleted:
			h.Delete(field)
			do.event = "hdel"
		}
		if n > 0 {
			c.sendsField(key, &h, field, false)
		}
	}
	if changes {
		c.Notify(NotifyHash, do.event, key)
		c.save(key, h.Stored())
	}
}

// deadlineOfField returns when a field expires in unix milliseconds, or fieldLasting or fieldAbsent.
func deadlineOfField(h *value.Hash, field []byte) int64 {
	if _, has := h.Get(field); !has {
		return fieldAbsent
	}
	if ms := h.Deadline(field); ms != 0 {
		return ms
	}
	return fieldLasting
}

var _ = command("httl", -5, ReadOnly|Fast|CatHash, cmdHttl, KeyAt(1, KeyRO|KeyAccess)).from(2)

func cmdHttl(c *Call) { c.fieldTimes(expireSeconds) }

var _ = command("hpttl", -5, ReadOnly|Fast|CatHash, cmdHpttl, KeyAt(1, KeyRO|KeyAccess)).from(2)

func cmdHpttl(c *Call) { c.fieldTimes(expireMs) }

var _ = command("hexpiretime", -5, ReadOnly|Fast|CatHash, cmdHexpiretime, KeyAt(1, KeyRO|KeyAccess)).from(2)

func cmdHexpiretime(c *Call) { c.fieldTimes(expireUnixSeconds) }

var _ = command("hpexpiretime", -5, ReadOnly|Fast|CatHash, cmdHpexpiretime, KeyAt(1, KeyRO|KeyAccess)).from(2)

func cmdHpexpiretime(c *Call) { c.fieldTimes(expireUnixMs) }

// fieldTimes replies for each field when it expires.
func (c *Call) fieldTimes(unit expireUnit) {
	fields, ok := c.argFields(2, errNumFields)
	if !ok {
		return
	}
	h, ok := c.readHash(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(fields))
	for _, field := range fields {
		c.fieldTime(deadlineOfField(&h, field), unit)
		c.did(stepsFor(len(field)))
	}
}

// fieldTime replies with what deadlineOfField has returned. A part of a second counts as a whole one.
func (c *Call) fieldTime(deadline int64, unit expireUnit) {
	if deadline > 0 && (unit == expireSeconds || unit == expireMs) {
		deadline = max(deadline-c.ShownMs(), 0)
	}
	if deadline > 0 && (unit == expireSeconds || unit == expireUnixSeconds) {
		deadline = (deadline + 999) / 1000
	}
	c.Int(deadline)
}

var _ = command("hgetdel", -5, Write|Fast|CatHash, cmdHgetdel, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).from(2)

func cmdHgetdel(c *Call) {
	if fields, ok := c.argFields(2, errNumFields); ok {
		c.changeFields(fields, fieldChange{values: true, decide: func(deadline int64) int64 {
			if deadline == fieldAbsent {
				return fieldAbsent
			}
			return fieldDeleted
		}})
	}
}

var _ = command("hgetex", -5, Write|Fast|CatHash, cmdHgetex, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).from(2)

func cmdHgetex(c *Call) {
	do := fieldChange{values: true, decide: func(int64) int64 { return fieldKept }}
	c.putFieldsLast(2, 1)
	at := 2
	if unit := expiryWord(c.Args[2]); unit != expireNone {
		unixMs, ok := c.argFieldDeadline(3, unit)
		if !ok {
			return
		}
		do.unixMs, do.event, do.decide = unixMs, "hexpire", c.expiry(unixMs, expireConditions{})
		at = 4
	} else if c.ArgIs(2, "persist") {
		do.event, do.decide = "hpersist", persistence
		at = 3
	}
	if fields, ok := c.argFields(at, errNumFields); ok {
		c.changeFields(fields, do)
	}
}

var _ = command("hsetex", -6, Write|DenyOOM|Fast|CatHash, cmdHsetex, KeyAt(1, KeyRW|KeyUpdate)).from(2)

// hsetexOptions are what precedes the fields of HSETEX.
type hsetexOptions struct {
	nx, xx   bool // conditions on the key
	fnx, fxx bool
	newDeadline
}

// newDeadline says when the fields that HSETEX stores expire, or the members that SADDEX adds.
type newDeadline struct {
	expires bool // at unixMs
	unixMs  int64
	keepTTL bool
}

// argNewDeadline reads EX and the like, or KEEPTTL, at argument i, and returns how many arguments that are; 0: it has
// replied with an error.
func (c *Call) argNewDeadline(i int, d *newDeadline) int {
	switch unit := expiryWord(c.Args[i]); {
	case unit == expireNone && !c.ArgIs(i, "keepttl"):
		c.Err(errUnknownArgument(c.Args[i]))
	case d.expires || d.keepTTL:
		c.Err("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified")
	case unit == expireNone:
		d.keepTTL = true
		return 1
	case i+1 == len(c.Args):
		c.Err("ERR missing expire time")
	default:
		if d.unixMs, d.expires = c.argFieldDeadline(i+1, unit); d.expires {
			return 2
		}
	}
	return 0
}

func errUnknownArgument(arg []byte) Error {
	return Error(oneLine("ERR unknown argument: " + string(cut(arg, len(arg)))))
}

func cmdHsetex(c *Call) {
	o, pairs, ok := c.parseHsetex()
	if !ok {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	if found && o.nx || !found && o.xx {
		c.Int(0)
		return
	}
	h := value.ReadHash(rec, found)
	for i := 0; i < len(pairs) && (o.fnx || o.fxx); i += 2 {
		c.did(stepsFor(len(pairs[i])))
		if _, has := h.Get(pairs[i]); has != o.fxx {
			c.Int(0)
			return
		}
	}
	h = c.editHash(key, rec, found)
	for i := 0; i < len(pairs); i += 2 {
		field, val := pairs[i], pairs[i+1]
		switch {
		case o.keepTTL:
			setFieldUntil(c, &h, field, val, h.Deadline(field))
		case o.expires && o.unixMs <= c.DueMs():
			h.Delete(field)
		default:
			setFieldUntil(c, &h, field, val, o.unixMs)
		}
		c.sendsField(key, &h, field, true)
		c.did(4 * stepsFor(len(field)+len(val)))
	}
	c.Notify(NotifyHash, "hset", key)
	if o.expires && o.unixMs <= c.DueMs() {
		c.Notify(NotifyHash, "hdel", key)
	} else if o.expires {
		c.Notify(NotifyHash, "hexpire", key)
	}
	c.save(key, h.Stored())
	c.Int(1)
}

// setFieldUntil is setField for a field that gets a deadline; 0: none.
func setFieldUntil(c *Call, h *value.Hash, field, val []byte, unixMs int64) {
	if kept := immutableArg(c, val); kept != nil {
		h.SetImmutable(field, kept)
		h.SetDeadline(field, unixMs)
		return
	}
	h.SetUntil(field, val, unixMs)
}

func (c *Call) parseHsetex() (o hsetexOptions, pairs [][]byte, ok bool) {
	c.putFieldsLast(2, 2)
	for i := 2; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "fields"):
			pairs, ok = c.argPairs(i)
			return o, pairs, ok
		case c.Level() >= 4 && (c.ArgIs(i, "nx") || c.ArgIs(i, "xx")):
			if o.nx, o.xx = o.nx || c.ArgIs(i, "nx"), o.xx || c.ArgIs(i, "xx"); o.nx && o.xx {
				c.Err(ErrSyntax)
				return o, nil, false
			}
		case c.ArgIs(i, "fnx") || c.ArgIs(i, "fxx"):
			if o.fnx || o.fxx {
				c.Err("ERR Only one of FXX or FNX arguments can be specified")
				return o, nil, false
			}
			o.fnx, o.fxx = c.ArgIs(i, "fnx"), c.ArgIs(i, "fxx")
		default:
			n := c.argNewDeadline(i, &o.newDeadline)
			if i += n - 1; n == 0 {
				return o, nil, false
			}
		}
	}
	c.Err(errNoFields)
	return o, nil, false
}

// argPairs returns the fields and values after FIELDS, at argument i, and their number.
func (c *Call) argPairs(i int) (pairs [][]byte, ok bool) {
	if i+3 >= len(c.Args) {
		c.Err(c.Command().ArityError())
		return nil, false
	}
	n, isInt := value.ParseInt(c.Args[i+1])
	pairs = c.Args[i+2:]
	switch {
	case !isInt || n < 1 || n > math.MaxInt32:
		c.Err("ERR invalid number of fields")
		return nil, false
	case 2*n != int64(len(pairs)):
		c.Err(c.Command().ArityError())
		return nil, false
	}
	return pairs, true
}
