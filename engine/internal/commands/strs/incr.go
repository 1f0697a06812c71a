package strs

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/longdouble"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands on strings that hold numbers.

var _ = core.Register("incr", 2, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdIncr,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()

func cmdIncr(c *core.Call) { incr(c, 1) }

var _ = core.Register("decr", 2, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdDecr,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()

func cmdDecr(c *core.Call) { incr(c, -1) }

var _ = core.Register("incrby", 3, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdIncrby,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()

func cmdIncrby(c *core.Call) {
	if by, ok := c.ArgInt(2); ok {
		incr(c, by)
	}
}

var _ = core.Register("decrby", 3, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdDecrby,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()

func cmdDecrby(c *core.Call) {
	by, ok := c.ArgInt(2)
	if !ok {
		return
	}
	if by == math.MinInt64 {
		c.Err("ERR decrement would overflow")
		return
	}
	incr(c, -by)
}

func incr(c *core.Call, by int64) {
	key := c.Args[1]
	val, found, ok := c.GetString(key)
	if !ok {
		return
	}

	var n int64
	if found {
		if n, ok = value.ParseInt(val); !ok {
			c.Err(core.ErrNotInt)
			return
		}
	}

	underflows := by < 0 && n < math.MinInt64-by
	overflows := by > 0 && n > math.MaxInt64-by
	if underflows || overflows {
		c.Err("ERR increment or decrement would overflow")
		return
	}

	n += by
	c.SetString(key, strconv.AppendInt(c.Scratch(), n, 10), core.KeepTTL)
	c.Notify(core.NotifyString, "incrby", key)
	c.Int(n)
}

var _ = core.Register("incrbyfloat", 3, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdIncrbyfloat,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate))

func cmdIncrbyfloat(c *core.Call) {
	key := c.Args[1]
	val, found, ok := c.GetString(key)
	if !ok || !elements.AffordsFloats(c, val, c.Args[2]) {
		return
	}
	sum := new(longdouble.Float)
	if found && !sum.Parse(val) {
		c.Err(core.ErrNotFloat)
		return
	}
	by := new(longdouble.Float)
	if !by.Parse(c.Args[2]) {
		c.Err(core.ErrNotFloat)
		return
	}
	if !sum.Add(by) {
		c.Err("ERR increment would produce NaN or Infinity")
		return
	}
	text := sum.AppendTo(c.Scratch())
	c.SetEncoded(key, text, value.StringText, core.KeepTTL, false)
	c.Notify(core.NotifyString, "incrbyfloat", key)
	c.Bulk(text)
}
