package core

import (
	"bytes"
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands on strings that hold numbers.

var _ = command("incr", 2, Write|DenyOOM|Fast|CatString, cmdIncr, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdIncr(c *Call) { c.incr(1) }

var _ = command("decr", 2, Write|DenyOOM|Fast|CatString, cmdDecr, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdDecr(c *Call) { c.incr(-1) }

var _ = command("incrby", 3, Write|DenyOOM|Fast|CatString, cmdIncrby, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdIncrby(c *Call) {
	if by, ok := c.ArgInt(2); ok {
		c.incr(by)
	}
}

var _ = command("decrby", 3, Write|DenyOOM|Fast|CatString, cmdDecrby, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdDecrby(c *Call) {
	by, ok := c.ArgInt(2)
	if !ok {
		return
	}
	if by == math.MinInt64 {
		c.Err("ERR decrement would overflow")
		return
	}
	c.incr(-by)
}

func (c *Call) incr(by int64) {
	key := c.Args[1]
	val, found, ok := c.GetString(key)
	if !ok {
		return
	}
	var n int64
	if found {
		if n, ok = value.ParseInt(val); !ok {
			c.Err(ErrNotInt)
			return
		}
	}
	if by < 0 && n < math.MinInt64-by || by > 0 && n > math.MaxInt64-by {
		c.Err("ERR increment or decrement would overflow")
		return
	}
	n += by
	c.SetString(key, strconv.AppendInt(c.scratch(), n, 10), keepTTL)
	c.Notify(NotifyString, "incrby", key)
	c.Int(n)
}

var _ = command("incrbyfloat", 3, Write|DenyOOM|Fast|CatString, cmdIncrbyfloat, KeyAt(1, KeyRW|KeyAccess|KeyUpdate))

// affordsFloats prices and counts the addition of two numbers. Only a number with an exponent or very many digits takes
// notable time, since the result can have 5,000 digits. If affordsFloats returns false, the handler must return.
func affordsFloats(c *Call, a, b []byte) bool {
	const shortMax, price = 64, 4 * priceMin
	if len(a)+len(b) <= shortMax && !bytes.ContainsAny(a, "eEpP") && !bytes.ContainsAny(b, "eEpP") {
		return true
	}
	if !affords(c, price) {
		return false
	}
	c.did(price)
	return true
}

func cmdIncrbyfloat(c *Call) {
	key := c.Args[1]
	val, found, ok := c.GetString(key)
	if !ok || !affordsFloats(c, val, c.Args[2]) {
		return
	}
	sum := new(longDouble)
	if found && !sum.parse(val) {
		c.Err(ErrNotFloat)
		return
	}
	by := new(longDouble)
	if !by.parse(c.Args[2]) {
		c.Err(ErrNotFloat)
		return
	}
	if !sum.add(by) {
		c.Err("ERR increment would produce NaN or Infinity")
		return
	}
	text := sum.appendTo(c.scratch())
	c.setString(key, text, value.StringText, keepTTL, false)
	c.Notify(NotifyString, "incrbyfloat", key)
	c.Bulk(text)
}
