package core

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = command("hset", -4, Write|DenyOOM|Fast|CatHash, cmdHset, KeyAt(1, KeyRW|KeyUpdate)).verbatim().
	With(setsFields)

func cmdHset(c *Call) {
	if len(c.Args)%2 != 0 {
		c.Err(c.Command().ArityError())
		return
	}
	if n, ok := c.hset(); ok {
		c.Int(n)
	}
}

var _ = command("hmset", -4, Write|DenyOOM|Fast|CatHash, cmdHmset, KeyAt(1, KeyRW|KeyUpdate)).verbatim().
	With(setsFields)

func cmdHmset(c *Call) {
	if len(c.Args)%2 != 0 {
		c.Err(c.Command().ArityError())
		return
	}
	if _, ok := c.hset(); ok {
		c.OK()
	}
}

// setField is Hash.Set for a value that is one of Args, and so may stay in the log entry.
func setField(c *Call, h *value.Hash, field, val []byte) (isNew bool) {
	if kept := immutableArg(c, val); kept != nil {
		return h.SetImmutable(field, kept)
	}
	return h.Set(field, val)
}

// hset stores the fields and values among the arguments, and returns how many
// fields are new.
func (c *Call) hset() (added int64, ok bool) {
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return 0, false
	}
	h := c.editHash(key, rec, found)
	expectsTable := !found && h.IsTooMany(len(c.Args)/2-1)
	if expectsTable {
		h.StartAsTable()
	}
	if added = setFields(c, &h); expectsTable && !h.IsTooMany(h.Len()) { // fields were repeated
		h = c.editHash(key, rec, false)
		setFields(c, &h)
	}
	c.save(key, h.Stored())
	c.Notify(NotifyHash, "hset", key)
	return added, true
}

// setFields stores the fields and values of HSET, and returns how many fields are new.
func setFields(c *Call, h *value.Hash) (added int64) {
	for i := 2; i < len(c.Args); i += 2 {
		if setField(c, h, c.Args[i], c.Args[i+1]) {
			added++
		}
		c.did(stepsFor(len(c.Args[i]) + len(c.Args[i+1])))
	}
	return added
}

var _ = command("hsetnx", 4, Write|DenyOOM|Fast|CatHash, cmdHsetnx, KeyAt(1, KeyRW|KeyInsert)).verbatim().
	With(setsFields)

func cmdHsetnx(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	h := value.ReadHash(rec, found)
	if _, has := h.Get(c.Args[2]); has {
		c.Int(0)
		return
	}
	h = c.editHash(key, rec, found)
	setField(c, &h, c.Args[2], c.Args[3])
	c.save(key, h.Stored())
	c.Notify(NotifyHash, "hset", key)
	c.Int(1)
}

var _ = command("hget", 3, ReadOnly|Fast|CatHash, cmdHget, KeyAt(1, KeyRO|KeyAccess))

func cmdHget(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok {
		c.fieldValue(&h, c.Args[2])
	}
}

// fieldValue replies the value of a field, or nil.
func (c *Call) fieldValue(h *value.Hash, field []byte) {
	if val, has := h.Get(field); has {
		c.element(val)
	} else {
		c.Null()
	}
}

var _ = command("hmget", -3, ReadOnly|Fast|CatHash, cmdHmget, KeyAt(1, KeyRO|KeyAccess))

func cmdHmget(c *Call) {
	h, ok := c.readHash(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for _, field := range c.Args[2:] {
		c.fieldValue(&h, field)
		c.did(stepsFor(len(field)))
	}
}

var _ = command("hdel", -3, Write|Fast|CatHash, cmdHdel, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdHdel(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	h := value.ReadHash(rec, found)
	if !anyOf(c, c.Args[2:], func(field []byte) bool { _, has := h.Get(field); return has }) {
		c.Int(0)
		return
	}
	h = c.editHash(key, rec, true)
	n := int64(0)
	for _, field := range c.Args[2:] {
		if h.Delete(field) {
			n++
		}
		c.did(stepsFor(len(field)))
	}
	c.Notify(NotifyHash, "hdel", key)
	c.save(key, h.Stored())
	c.Int(n)
}

var _ = command("hlen", 2, ReadOnly|Fast|CatHash, cmdHlen, KeyAt(1, KeyRO))

func cmdHlen(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok {
		c.Int(int64(h.Len()))
	}
}

var _ = command("hstrlen", 3, ReadOnly|Fast|CatHash, cmdHstrlen, KeyAt(1, KeyRO))

func cmdHstrlen(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok {
		val, _ := h.Get(c.Args[2])
		if val.IsInt {
			c.Int(int64(val.Len()))
		} else {
			c.Int(int64(len(val.Str)))
		}
	}
}

var _ = command("hexists", 3, ReadOnly|Fast|CatHash, cmdHexists, KeyAt(1, KeyRO))

func cmdHexists(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok {
		if _, has := h.Get(c.Args[2]); has {
			c.Int(1)
		} else {
			c.Int(0)
		}
	}
}

var _ = command("hincrby", 4, Write|DenyOOM|Fast|CatHash, cmdHincrby, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim().
	With(setsFields)

func cmdHincrby(c *Call) {
	by, ok := c.ArgInt(3)
	if !ok {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	h := value.ReadHash(rec, found)
	n := int64(0)
	if val, has := h.Get(c.Args[2]); has {
		isInt := val.IsInt
		if n = val.Num; !isInt {
			n, isInt = value.ParseInt(val.Str)
		}
		if !isInt {
			c.Err("ERR hash value is not an integer")
			return
		}
	}
	if by < 0 && n < math.MinInt64-by || by > 0 && n > math.MaxInt64-by {
		c.Err("ERR increment or decrement would overflow")
		return
	}
	var text [20]byte
	h = c.editHash(key, rec, found)
	h.Replace(c.Args[2], strconv.AppendInt(text[:0], n+by, 10))
	c.save(key, h.Stored())
	c.Notify(NotifyHash, "hincrby", key)
	c.Int(n + by)
}

var _ = command("hincrbyfloat", 4, Write|DenyOOM|Fast|CatHash, cmdHincrbyfloat,
	KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).sentBy(sendHincrbyfloat)

func cmdHincrbyfloat(c *Call) {
	var sum, by longDouble
	if !by.parse(c.Args[3]) {
		c.Err(ErrNotFloat)
		return
	}
	if by.inf {
		c.Err("ERR value is NaN or Infinity")
		return
	}
	key := c.Args[1]
	rec, found, ok := c.findHash(key)
	if !ok {
		return
	}
	h := value.ReadHash(rec, found)
	val, has := h.Get(c.Args[2])
	if !affordsFloats(c, val.Str, c.Args[3]) {
		return
	}
	if has && !sum.parse(elementText(val)) {
		c.Err("ERR hash value is not a float")
		return
	}
	if !sum.add(&by) {
		c.Err("ERR increment would produce NaN or Infinity")
		return
	}
	text := sum.appendTo(nil)
	h = c.editHash(key, rec, found)
	h.Replace(c.Args[2], text)
	c.save(key, h.Stored())
	c.Notify(NotifyHash, "hincrbyfloat", key)
	c.Bulk(text)
}

// sendHincrbyfloat sends the result, as a replica may round in another way.
func sendHincrbyfloat(c *Call) {
	rec, _ := FindQuietly(c, c.Args[1])
	h := value.ReadHash(rec, true)
	c.sendsField(c.Args[1], &h, c.Args[2], true)
}

var _ = command("hkeys", 2, ReadOnly|CatHash, cmdHkeys, KeyAt(1, KeyRO|KeyAccess))

func cmdHkeys(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok && !c.tooSlow(h.Len()) {
		c.Array(h.Len())
		h.Each(func(field, _ value.Element) bool {
			c.element(field)
			return true
		})
	}
}

var _ = command("hvals", 2, ReadOnly|CatHash, cmdHvals, KeyAt(1, KeyRO|KeyAccess))

func cmdHvals(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok && !c.tooSlow(h.Len()) {
		c.Array(h.Len())
		h.Each(func(_, val value.Element) bool {
			c.element(val)
			return true
		})
	}
}

var _ = command("hgetall", 2, ReadOnly|CatHash, cmdHgetall, KeyAt(1, KeyRO|KeyAccess))

func cmdHgetall(c *Call) {
	if h, ok := c.readHash(c.Args[1]); ok && !c.tooSlow(h.Len()) {
		c.Map(h.Len())
		h.Each(func(field, val value.Element) bool {
			c.element(field)
			c.element(val)
			return true
		})
	}
}

// randOptions are the count of HRANDFIELD, SRANDMEMBER or ZRANDMEMBER, and
// whether the reply includes values or scores.
type randOptions struct {
	counted, repeats, values bool
	count                    int64
}

// randCountMax keeps the size of a reply with values within 64 bits.
const randCountMax = math.MaxInt64 / 2

// parseRand reads the arguments after the key. with is the word that asks for
// values.
func (c *Call) parseRand(with string) (o randOptions, ok bool) {
	o.count = 1
	if len(c.Args) == 2 {
		return o, true
	}
	n, isInt := value.ParseInt(c.Args[2])
	switch {
	case !isInt:
		c.Err(ErrNotInt)
		return o, false
	case n == math.MinInt64:
		c.Err("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
		return o, false
	case len(c.Args) > 4 || len(c.Args) == 4 && !c.ArgIs(3, with):
		c.Err(ErrSyntax)
		return o, false
	}
	o = randOptions{counted: true, repeats: n < 0, count: max(n, -n), values: len(c.Args) == 4}
	if o.values && o.count > randCountMax {
		c.Err(ErrOutOfRange)
		return o, false
	}
	return o, true
}

// repliesMax limits the elements of a reply whose length the request chooses
// freely: random picks with repetition.
const repliesMax = 10_000_000

var _ = command("hrandfield", -2, ReadOnly|CatHash, cmdHrandfield, KeyAt(1, KeyRO|KeyAccess))

func cmdHrandfield(c *Call) {
	o, ok := c.parseRand("withvalues")
	if !ok {
		return
	}
	h, ok := c.readHash(c.Args[1])
	if !ok {
		return
	}
	c.randReply(o, h.Len(), h.Random, h.RandomSome, func(val value.Element) { c.element(val) })
}

// stepsPerPick returns the work of picking one random element of the key at the first argument. While elements are past
// their deadline, a single pick may go through all of them.
func stepsPerPick(c *Call, o randOptions) int {
	if rec, found := c.peek(c.Args[1]); found && o.repeats && value.HasDue(rec, c.DueMs()) {
		return value.Len(rec)
	}
	return 1
}

// randReply replies with random entries of a hash or sorted set: one entry or
// nil, or an array. With values, RESP3 gets an array of pairs.
func (c *Call) randReply(o randOptions, size int, pick func(value.Rand, func(a, b value.Element)),
	pickSome func(value.Rand, int, func(a, b value.Element)), val func(value.Element)) {
	one := func(a, b value.Element) {
		if o.values && c.Proto() == 3 {
			c.Array(2)
		}
		c.element(a)
		if o.values {
			val(b)
		}
	}
	switch {
	case size == 0 && !o.counted:
		c.Null()
		return
	case !o.counted:
		pick(countedRand{c}, one)
		return
	case size == 0 || o.count == 0:
		c.Array(0)
		return
	case o.repeats && o.count > repliesMax:
		c.Err(ErrOutOfRange)
		return
	case !o.repeats:
		o.count = min(o.count, int64(size))
	}
	n := int(o.count)
	if price := cost(n, stepsPerPick(c, o)); o.repeats && !mayRepeat(c, price) || c.tooSlow(price) {
		return
	}
	if o.values && c.Proto() != 3 {
		c.Array(2 * n)
	} else {
		c.Array(n)
	}
	if !o.repeats {
		pickSome(countedRand{c}, n, one)
		return
	}
	for range n {
		pick(countedRand{c}, one)
	}
}

var _ = command("hscan", -3, ReadOnly|CatHash, cmdHscan, KeyAt(1, KeyRO|KeyAccess)).priced(scanPrice)

func cmdHscan(c *Call) {
	cursor, ok := c.argCursor(2)
	if !ok {
		return
	}
	h, ok := c.readHash(c.Args[1])
	if !ok {
		return
	}
	if h.Len() == 0 {
		c.scanReply(0, nil)
		return
	}
	o, ok := c.parseScanOptions(3)
	if !ok {
		return
	}
	hits := c.work().Elements()
	matcher := newGlobFilter(c, o.pattern)
	keep := func(field, val value.Element) bool {
		if matcher.keeps(c.work().Text(&field)) {
			if hits = value.Collect(hits, &field); !o.noValues {
				hits = value.Collect(hits, &val)
			}
		}
		return true
	}
	if next := h.Scan(cursor, o.count, keep); !matcher.stopped {
		c.scanReply(next, hits)
	}
	c.work().KeepElements(hits)
}

func (c *Call) argCursor(i int) (uint64, bool) {
	cursor, isInt := value.ParseCursor(c.Args[i])
	if c.Level() >= 4 && isInt {
		isInt = len(c.Args[i]) > 0 && (c.Args[i][0] != '-' || cursor == 0)
	}
	if !isInt {
		c.Err(ErrInvalidCursor)
	}
	return cursor, isInt
}

// scanReply replies with one step of HSCAN, SSCAN or ZSCAN.
func (c *Call) scanReply(next uint64, hits []value.Element) {
	c.Array(2)
	c.element(value.Element{Num: int64(next), IsInt: true}) // a cursor has 32 bits
	c.Array(len(hits))
	for _, e := range hits {
		c.element(e)
		c.did(1)
	}
}
