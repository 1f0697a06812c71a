package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

// setOptions are the options of SET and GETEX.
type setOptions struct {
	nx, xx, get, keepTTL, persist bool

	expire   expireUnit
	expireAt []byte   // the argument of EX, PX, EXAT, PXAT
	when     expected // SET only
}

// expireUnit is the unit of an expiry, and whether it is relative.
type expireUnit uint8

const (
	expireNone expireUnit = iota
	expireSeconds
	expireMs
	expireUnixSeconds
	expireUnixMs
)

// expiryWord returns the unit of the time that follows EX, PX, EXAT or PXAT; of other words expireNone.
func expiryWord(arg []byte) expireUnit {
	switch {
	case EqualFold(arg, "ex"):
		return expireSeconds
	case EqualFold(arg, "px"):
		return expireMs
	case EqualFold(arg, "exat"):
		return expireUnixSeconds
	case EqualFold(arg, "pxat"):
		return expireUnixMs
	}
	return expireNone
}

// parseSetOptions reads the options of SET, or of GETEX, from argument i on.
// Which options exclude each other, and that the last of two expiries in one
// unit counts, is as in Redis.
func (c *Call) parseSetOptions(i int, getex bool) (o setOptions, ok bool) {
	for ; i < len(c.Args); i++ {
		unit := expireNone
		switch a := c.Args[i]; {
		case EqualFold(a, "nx") && !o.xx && !getex && o.when.word == "":
			o.nx = true
		case EqualFold(a, "xx") && !o.nx && !getex && o.when.word == "":
			o.xx = true
		case EqualFold(a, "get") && !getex:
			o.get = true
		case !getex && !o.nx && !o.xx && o.when.word == "" && c.Level() >= 2 &&
			i+1 < len(c.Args) && o.when.parse(a, c.Args[i+1]):
			i++
		case EqualFold(a, "keepttl") && o.expire == expireNone && !getex:
			o.keepTTL = true
		case EqualFold(a, "persist") && o.expire == expireNone && getex:
			o.persist = true
		default:
			if unit = expiryWord(a); unit == expireNone {
				c.Err(ErrSyntax)
				return o, false
			}
		}
		if unit == expireNone {
			continue
		}
		if o.keepTTL || o.persist || o.expire != expireNone && o.expire != unit || i+1 == len(c.Args) {
			c.Err(ErrSyntax)
			return o, false
		}
		i++
		o.expire, o.expireAt = unit, c.Args[i]
	}
	return o, true
}

// deadline converts the argument of an expiry into unix milliseconds. If it
// returns false, it has replied with an error: a time that can't be, or a
// relative one that is not positive.
func (c *Call) deadline(arg []byte, unit expireUnit) (unixMs int64, ok bool) {
	n, isInt := value.ParseInt(arg)
	if !isInt {
		c.Err(ErrNotInt)
		return 0, false
	}
	if n > 0 {
		if unixMs, ok = c.toUnixMs(n, unit); ok && unixMs > 0 {
			return unixMs, true
		}
	}
	c.Err(errInvalidExpire(c.Command()))
	return 0, false
}

// toUnixMs converts n into unix milliseconds. ok is false if the result is too
// large.
func (c *Call) toUnixMs(n int64, unit expireUnit) (unixMs int64, ok bool) {
	if unit == expireSeconds || unit == expireUnixSeconds {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return 0, false
		}
		n *= 1000
	}
	if unit == expireSeconds || unit == expireMs {
		if n > math.MaxInt64-c.NowMs() {
			return 0, false
		}
		n += c.NowMs()
	}
	return n, true
}

func errInvalidExpire(cmd *Command) Error {
	return Error("ERR invalid expire time in '" + cmd.Name + "' command")
}

var _ = command("set", -3, Write|DenyOOM|Cheap|CatString, cmdSet,
	KeyAt(1, KeyRW|KeyAccess|KeyUpdate).dependingOn(setKeyFlags)).lock(locksIfEqual).sentBy(sendSet)

func setKeyFlags(args [][]byte) KeyFlags {
	for i := 3; i < len(args); i++ {
		if EqualFold(args[i], "get") || i+1 < len(args) && new(expected).parse(args[i], nil) {
			return KeyRW | KeyAccess | KeyUpdate
		}
	}
	return KeyOW | KeyUpdate
}

func cmdSet(c *Call) {
	if len(c.Args) == 3 { // the most frequent write of all
		c.setString(c.Args[1], c.Args[2], value.StringCompact, noTTL, isWorthSharing(c, c.Args[1], c.Args[2]))
		c.Notify(NotifyString, "set", c.Args[1])
		c.OK()
		return
	}
	o, ok := c.parseSetOptions(3, false)
	if !ok {
		return
	}
	if !o.when.isValid() {
		c.Err(errDigest)
		return
	}
	if ttl, ok := c.ttlOf(o); ok {
		c.set(c.Args[1], c.Args[2], ttl, o)
	}
}

// isWorthSharing reports whether a key should refer to a long argument instead of copying it. A string that was changed
// in place is likely to be changed again, which would copy a shared value to new memory. Overwriting the string's own
// memory is much cheaper.
func isWorthSharing(c *Call, key, val []byte) bool {
	return len(val) < refMin || !isEdited(c, key, len(val))
}

// isEdited reports whether key has a string of a similar, moderate size that was changed in place.
func isEdited(c *Call, key []byte, size int) bool {
	const copiedMax = 1 << 20
	rec, found := c.peek(key)
	return found && size <= copiedMax && value.TypeOf(rec) == value.TypeString && rec.Encoding() == value.StringRaw &&
		len(rec.Value()) >= size && len(rec.Value()) <= size+size/8
}

// sendSet leaves a SET with options to the feed, which sends the new value.
func sendSet(c *Call) {
	if len(c.Args) == 3 {
		c.sendsItself()
	}
}

// ttlOf returns the deadline for a written key. If it returns false, it has replied with an error.
func (c *Call) ttlOf(o setOptions) (ttl int64, ok bool) {
	switch {
	case o.expire != expireNone:
		return c.deadline(o.expireAt, o.expire)
	case o.keepTTL:
		return keepTTL, true
	}
	return noTTL, true
}

// set runs SET after its options are read. The reply is the previous value with
// GET, else OK, or nil if a condition did not permit the write.
func (c *Call) set(key, val []byte, ttl int64, o setOptions) {
	found, holds := false, true
	if o.get || o.when.word != "" {
		rec, exists, ok := c.Find(key, value.TypeString)
		if !ok {
			return
		}
		var old []byte
		if exists {
			old = rec.Value()
		}
		if !affords(c, len(old)/bytesPerStep) {
			return
		}
		found, holds = exists, o.when.holds(c, old, exists)
		switch {
		case !o.get:
		case found:
			c.value(rec)
			c.did(len(old) / bytesPerStep)
		default:
			c.Null()
		}
	} else if o.nx || o.xx || o.keepTTL {
		found = c.Exists(key)
	}
	if o.nx && found || o.xx && !found || !holds {
		if !o.get {
			c.Null()
		}
		return
	}
	c.setString(key, val, value.StringCompact, ttl, isWorthSharing(c, key, val))
	c.Notify(NotifyString, "set", key)
	if o.expire != expireNone {
		c.Notify(NotifyGeneric, "expire", key)
	}
	if o.when.word == "ifeq" {
		c.promiseLock(key, o.when.arg)
	}
	if !o.get {
		c.OK()
	}
}

var _ = command("setnx", 3, Write|DenyOOM|Fast|CatString, cmdSetnx, KeyAt(1, KeyOW|KeyInsert)).verbatim()

func cmdSetnx(c *Call) {
	if c.Exists(c.Args[1]) {
		c.Int(0)
		return
	}
	c.setString(c.Args[1], c.Args[2], value.StringCompact, noTTL, true)
	c.Notify(NotifyString, "set", c.Args[1])
	c.Int(1)
}

var _ = command("setex", 4, Write|DenyOOM|Cheap|CatString, cmdSetex, KeyAt(1, KeyOW|KeyUpdate))

func cmdSetex(c *Call) { c.setex(expireSeconds) }

var _ = command("psetex", 4, Write|DenyOOM|Cheap|CatString, cmdPsetex, KeyAt(1, KeyOW|KeyUpdate))

func cmdPsetex(c *Call) { c.setex(expireMs) }

func (c *Call) setex(unit expireUnit) {
	ttl, ok := c.deadline(c.Args[2], unit)
	if ok {
		c.set(c.Args[1], c.Args[3], ttl, setOptions{expire: unit})
	}
}

var _ = command("get", 2, ReadOnly|Fast|CatString, cmdGet, KeyAt(1, KeyRO|KeyAccess))

func cmdGet(c *Call) {
	rec, found, ok := c.Find(c.Args[1], value.TypeString)
	if !ok {
		return
	}
	if !found {
		c.Null()
		return
	}
	replyString(c, rec)
}

// replyString replies with the bytes of a string, and counts steps for a long one.
func replyString(c *Call, rec record) {
	c.value(rec)
	if n := len(rec.Value()); n >= largeElement {
		c.did(stepsFor(n))
	}
}

var _ = command("getset", 3, Write|DenyOOM|Fast|CatString, cmdGetset, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdGetset(c *Call) {
	old, found, ok := c.Find(c.Args[1], value.TypeString)
	if !ok {
		return
	}
	if found {
		c.value(old)
	} else {
		c.Null()
	}
	c.setString(c.Args[1], c.Args[2], value.StringCompact, noTTL, true)
	c.Notify(NotifyString, "set", c.Args[1])
}

var _ = command("getdel", 2, Write|Fast|CatString, cmdGetdel, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdGetdel(c *Call) {
	rec, found, ok := c.Find(c.Args[1], value.TypeString)
	if !ok {
		return
	}
	if !found {
		c.Null()
		return
	}
	c.value(rec)
	c.Delete(c.Args[1])
	c.Notify(NotifyGeneric, "del", c.Args[1])
}

var _ = command("getex", -2, Write|Fast|CatString, cmdGetex, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).sentBy(sendDeadline)

func cmdGetex(c *Call) {
	o, ok := c.parseSetOptions(2, true)
	if !ok {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeString)
	if !ok {
		return
	}
	if !found {
		c.Null()
		return
	}
	var unixMs int64
	if o.expire != expireNone {
		if unixMs, ok = c.deadline(o.expireAt, o.expire); !ok {
			return
		}
	}
	c.value(rec)
	c.did(len(rec.Value()) / bytesPerStep)
	switch {
	case o.expire != expireNone && unixMs <= c.DueMs():
		c.Delete(key)
		c.Notify(NotifyGeneric, "del", key)
	case o.expire != expireNone:
		c.SetDeadline(key, unixMs)
		c.Notify(NotifyGeneric, "expire", key)
	case o.persist:
		if c.Deadline(key) != 0 {
			c.SetDeadline(key, 0)
			c.Notify(NotifyGeneric, "persist", key)
		}
	}
}

var _ = command("mget", -2, ReadOnly|Fast|CatString, cmdMget, KeysFrom(1, KeyRO|KeyAccess))

func cmdMget(c *Call) {
	c.Array(len(c.Args) - 1)
	for i, key := range c.Args[1:] {
		c.prefetch(1+i, 1)
		if rec, found := c.find(key); found && value.TypeOf(rec) == value.TypeString {
			replyString(c, rec)
		} else {
			c.Null()
		}
		c.did(1)
	}
}

var _ = command("mset", -3, Write|DenyOOM|CatString, cmdMset, keysInPairs(1, KeyOW|KeyUpdate)).verbatim()

func cmdMset(c *Call) {
	if len(c.Args)%2 == 0 {
		c.Err(c.Command().ArityError())
		return
	}
	c.mset(1, len(c.Args), noTTL)
	c.OK()
}

var _ = command("msetnx", -3, Write|DenyOOM|CatString, cmdMsetnx, keysInPairs(1, KeyOW|KeyInsert)).verbatim()

func cmdMsetnx(c *Call) {
	if len(c.Args)%2 == 0 {
		c.Err(c.Command().ArityError())
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		if c.did(1); c.Exists(c.Args[i]) {
			c.Int(0)
			return
		}
	}
	c.mset(1, len(c.Args), noTTL)
	c.Int(1)
}

// mset stores the pairs of key and value in some arguments, as SetString does.
func (c *Call) mset(from, to int, ttl int64) {
	for i := from; i < to; i += 2 {
		c.prefetch(i, 2)
		c.setString(c.Args[i], c.Args[i+1], value.StringCompact, ttl, true)
		c.Notify(NotifyString, "set", c.Args[i])
		if ttl > 0 {
			c.Notify(NotifyGeneric, "expire", c.Args[i])
		}
		c.did(stepsFor(len(c.Args[i+1])))
	}
}
