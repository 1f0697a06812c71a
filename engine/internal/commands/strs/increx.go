package strs

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/longdouble"
	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = core.Register("increx", -2, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdIncrex,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).SinceLevel(2)

// increxOptions are the options of INCREX.
type increxOptions struct {
	by           increxNumber
	hasBy        bool
	isFloat      bool
	lower, upper []byte // arguments; nil: the limits of the type
	least, most  increxNumber
	saturate     bool
	persist, enx bool // ENX: only a key without a deadline gets one
	expire       core.ExpireUnit
	expireAt     []byte
	deadline     int64
}

// increxNumber is an integer, or with BYFLOAT a finite long double. Only a missing bound is infinite.
type increxNumber struct {
	n int64
	x *longdouble.Float
}

// cmdIncrex adds to a number within bounds, and sets the key's deadline. It replies with the new number
// and with what was added.
func cmdIncrex(c *core.Call) {
	o, ok := parseIncrex(c)
	if !ok {
		return
	}
	val, found, ok := c.GetString(c.Args[1])
	if !ok {
		return
	}
	var old increxNumber
	switch {
	case found && !old.parse(val, o.isFloat):
		c.Err(o.notNumber())
	case !o.isFloat:
		increxInteger(c, &o, old.n)
	case found:
		increxFloat(c, &o, old.x)
	default:
		increxFloat(c, &o, new(longdouble.Float))
	}
}

func increxInteger(c *core.Call, o *increxOptions, old int64) {
	sum := old + o.by.n
	if wraps := sum < old != (o.by.n < 0); wraps || sum > o.most.n || sum < o.least.n {
		if !o.saturate {
			c.Array(2)
			c.Int(old)
			c.Int(0)
			return
		}
		if wraps && o.by.n > 0 || !wraps && sum > o.most.n {
			sum = o.most.n
		} else {
			sum = o.least.n
		}
	}
	added := sum - old
	if added < 0 != (sum < old) {
		c.Err("ERR increment or decrement would overflow")
		return
	}
	storeIncrex(c, strconv.AppendInt(c.Scratch(), sum, 10), o)
	c.Array(2)
	c.Int(sum)
	c.Int(added)
}

func increxFloat(c *core.Call, o *increxOptions, old *longdouble.Float) {
	sum := new(longdouble.Float)
	sum.F.Copy(&old.F)
	finite := sum.Add(o.by.x)
	if bound := o.passed(sum); bound != nil || !finite {
		if !o.saturate {
			c.Array(2)
			c.Double(nearestDouble(old))
			c.Double(0)
			return
		}
		if sum = bound; !finite || sum.F.IsInf() {
			c.Err("ERR increment would produce NaN or Infinity")
			return
		}
	}
	added := new(longdouble.Float)
	added.F.Sub(&sum.F, &old.F)
	storeIncrex(c, sum.AppendTo(c.Scratch()), o)
	c.Array(2)
	c.Double(nearestDouble(sum))
	c.Double(nearestDouble(added))
}

// notNumber is the error for what is no number of the increment's kind.
func (o *increxOptions) notNumber() core.Error {
	if o.isFloat {
		return core.ErrNotFloat
	}
	return core.ErrNotInt
}

// passed returns the bound that a sum is beyond; nil if it is within both.
func (o *increxOptions) passed(sum *longdouble.Float) *longdouble.Float {
	switch {
	case sum.F.Cmp(&o.most.x.F) > 0:
		return o.most.x
	case sum.F.Cmp(&o.least.x.F) < 0:
		return o.least.x
	}
	return nil
}

func storeIncrex(c *core.Call, sum []byte, o *increxOptions) {
	key, ttl := c.Args[1], core.KeepTTL
	if o.persist {
		ttl = core.NoTTL
	} else if o.expire != core.ExpireNone && !(o.enx && c.Deadline(key) != 0) {
		ttl = o.deadline
	}
	encoding := value.StringCompact
	if o.isFloat {
		encoding = value.StringText
	}
	c.SetEncoded(key, sum, encoding, ttl, false)
	c.Notify(core.NotifyString, "incrby", key)
	if ttl > 0 {
		c.Notify(core.NotifyGeneric, "expire", key)
	}
}

// parseIncrex reads the options. If it returns false, it has replied with an error.
func parseIncrex(c *core.Call) (o increxOptions, ok bool) {
	for i := 2; i < len(c.Args); i++ {
		a, next := c.Args[i], []byte(nil)
		if i+1 < len(c.Args) {
			next = c.Args[i+1]
		}
		hasTime := o.persist || o.expire != core.ExpireNone
		switch unit := core.ExpireUnitOf(a); {
		case core.EqualFold(a, "saturate"):
			o.saturate = true
			continue
		case core.EqualFold(a, "enx"):
			o.enx = true
			continue
		case core.EqualFold(a, "persist") && !hasTime:
			o.persist = true
			continue
		case next == nil:
			c.Err(core.ErrSyntax)
			return o, false
		case (core.EqualFold(a, "byint") || core.EqualFold(a, "byfloat")) && !o.hasBy:
			o.hasBy, o.isFloat = true, core.EqualFold(a, "byfloat")
			if !o.by.parse(next, o.isFloat) {
				c.Err(o.notNumber())
				return o, false
			}
		case core.EqualFold(a, "lbound") && o.lower == nil:
			o.lower = next
		case core.EqualFold(a, "ubound") && o.upper == nil:
			o.upper = next
		case unit != core.ExpireNone && !hasTime:
			o.expire, o.expireAt = unit, next
		default:
			c.Err(core.ErrSyntax)
			return o, false
		}
		i++
	}
	if o.enx && o.expire == core.ExpireNone {
		c.Err(core.ErrSyntax)
		return o, false
	}
	return o, boundIncrex(c, &o)
}

// boundIncrex reads the bounds, whose kind is that of the increment, and the deadline.
func boundIncrex(c *core.Call, o *increxOptions) (ok bool) {
	if !o.hasBy {
		o.by.n = 1
	}
	if !o.least.parseBound(o.lower, o.isFloat, math.MinInt64) || !o.most.parseBound(o.upper, o.isFloat, math.MaxInt64) {
		c.Err(o.notNumber())
		return false
	}
	if o.least.n > o.most.n || o.isFloat && o.least.x.F.Cmp(&o.most.x.F) > 0 {
		c.Err("ERR LBOUND can't be greater than UBOUND")
		return false
	}
	if o.expire != core.ExpireNone {
		o.deadline, ok = c.ArgDeadline(o.expireAt, o.expire)
		return ok
	}
	return true
}

// parse reads a finite float, or an integer.
func (v *increxNumber) parse(b []byte, isFloat bool) (ok bool) {
	if isFloat {
		v.x = new(longdouble.Float)
		return v.x.Parse(b) && !v.x.Inf
	}
	v.n, ok = value.ParseInt(b)
	return ok
}

// parseBound is parse for an argument that may be nil. Then the bound is limit, or the infinity with its sign.
func (v *increxNumber) parseBound(arg []byte, isFloat bool, limit int64) bool {
	if arg != nil {
		return v.parse(arg, isFloat)
	}
	if v.n = limit; isFloat {
		*v = increxNumber{x: new(longdouble.Float)}
		v.x.F.SetPrec(longdouble.Bits).SetInf(limit < 0)
	}
	return true
}

// nearestDouble returns the double that is nearest to the digits of x.
func nearestDouble(x *longdouble.Float) float64 {
	var text [48]byte
	f, _ := strconv.ParseFloat(string(x.AppendTo(text[:0])), 64) // only too many digits, which round
	return f
}
