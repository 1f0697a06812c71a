package strs

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/longdouble"
	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = core.Register("increx", -2, core.Write|core.DenyOOM|core.Fast|core.CatString, cmdIncrex,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).SinceLevel(feature.Increx)

// increxOptions are the options of INCREX.
type increxOptions struct {
	by      increxNumber
	hasBy   bool
	isFloat bool
	// lower and upper are the arguments of LBOUND and UBOUND. If nil, the limit of the number type applies.
	lower, upper []byte
	least, most  increxNumber
	saturate     bool
	persist, enx bool // persist removes the key's TTL. enx sets the TTL only if the key has none.
	expire       core.ExpireUnit
	expireAt     []byte
	deadline     int64
}

// increxNumber is an operand of INCREX: the integer n, or with BYFLOAT the long double x. Only a bound can be
// infinite.
type increxNumber struct {
	n int64
	x *longdouble.Float
}

// cmdIncrex handles INCREX, which increments a number within optional bounds and can set the key's expiry time. It
// replies with the new number and the increment that was actually applied.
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
	case found && old.isInfinite():
		errFromLevel5(c, "ERR value cannot be Infinity", core.ErrNotFloat)
	case !o.isFloat:
		increxInteger(c, &o, old.n)
	case found:
		increxFloat(c, &o, old.x)
	default:
		increxFloat(c, &o, new(longdouble.Float))
	}
}

// increxInteger runs INCREX on an integer, and replies with the new value and the applied increment. A sum out of
// bounds leaves the key unchanged or, with SATURATE, is clamped to the bound.
func increxInteger(c *core.Call, o *increxOptions, old int64) {
	sum := old + o.by.n
	wraps := (sum < old) != (o.by.n < 0)
	if wraps || sum > o.most.n || sum < o.least.n {
		if !o.saturate {
			c.Array(2)
			c.Int(old)
			c.Int(0)
			return
		}

		isTooHigh := sum > o.most.n
		if wraps { // A sum that has wrapped around lies on the wrong side, so the increment gives the direction.
			isTooHigh = o.by.n > 0
		}
		if isTooHigh {
			sum = o.most.n
		} else {
			sum = o.least.n
		}
	}

	added := sum - old
	addedWraps := (added < 0) != (sum < old)
	if addedWraps {
		errFromLevel5(c, "ERR applied increment would overflow", "ERR increment or decrement would overflow")
		return
	}

	storeIncrex(c, strconv.AppendInt(c.Scratch(), sum, 10), o)
	c.Array(2)
	c.Int(sum)
	c.Int(added)
}

// increxFloat runs INCREX BYFLOAT, and replies with the new value and the applied increment. A sum out of bounds leaves
// the key unchanged or, with SATURATE, is clamped to the bound.
func increxFloat(c *core.Call, o *increxOptions, old *longdouble.Float) {
	sum, added := new(longdouble.Float), new(longdouble.Float)
	sum.F.Copy(&old.F)
	finite := sum.Add(o.by.x)
	// bound is the bound that the sum violates, or nil.
	bound := o.passed(sum)
	switch {
	case (bound != nil || !finite) && !o.saturate:
		c.Array(2)
		replyLongDouble(c, old)
		replyLongDouble(c, added)
		return
	case bound != nil:
		sum, finite = bound, !bound.F.IsInf() && (finite || c.Level() >= feature.IncrexLikeRedis)
	}

	if finite {
		added.F.Sub(&sum.F, &old.F)
	}
	if !finite || !added.IsFinite() && c.Level() >= feature.IncrexLikeRedis {
		errFromLevel5(c, "ERR applied increment would be Infinity", "ERR increment would produce NaN or Infinity")
		return
	}

	storeIncrex(c, sum.AppendTo(c.Scratch()), o)
	c.Array(2)
	replyLongDouble(c, sum)
	replyLongDouble(c, added)
}

// replyLongDouble replies with all digits of x. Scripts that use RESP3 get a Lua number, and so the nearest double.
func replyLongDouble(c *core.Call, x *longdouble.Float) {
	var room [48]byte
	text := x.AppendTo(room[:0])
	if c.Level() >= feature.IncrexLikeRedis {
		longdouble.ReplyDigits(c.Reply, string(text))
	} else {
		f, _ := strconv.ParseFloat(string(text), 64) // The text is a valid number, and excess digits are rounded.
		c.Double(f)
	}
}

// errFromLevel5 replies with its first error text, which matches Redis, from feature level 5 on. Lower levels keep the
// second, less specific text.
func errFromLevel5(c *core.Call, now, before core.Error) {
	if c.Level() < feature.IncrexLikeRedis {
		now = before
	}
	c.Err(now)
}

// notNumber returns the error for an unparsable value: "not a float" with BYFLOAT, and otherwise "not an integer".
func (o *increxOptions) notNumber() core.Error {
	if o.isFloat {
		return core.ErrNotFloat
	}
	return core.ErrNotInt
}

// refuseArg replies with the error that the named INCREX argument is not a valid integer or, with BYFLOAT, not a valid
// float.
func (o *increxOptions) refuseArg(c *core.Call, name core.Error) {
	errFromLevel5(c, "ERR "+name+o.notNumber()[len("ERR value"):], o.notNumber())
}

// passed returns the upper or lower bound that sum violates, or nil if sum is within both bounds.
func (o *increxOptions) passed(sum *longdouble.Float) *longdouble.Float {
	switch {
	case sum.F.Cmp(&o.most.x.F) > 0:
		return o.most.x
	case sum.F.Cmp(&o.least.x.F) < 0:
		return o.least.x
	}
	return nil
}

// storeIncrex stores the result of INCREX, and sends the keyspace events. With ENX, the expiry option applies only to a
// key that has no expiry time.
func storeIncrex(c *core.Call, sum []byte, o *increxOptions) {
	key, ttl := c.Args[1], core.KeepTTL
	if o.persist {
		ttl = core.NoTTL
	} else if o.expire != core.ExpireNone && !(o.enx && c.Deadline(key) != 0) {
		ttl = o.deadline
	}
	if deleteIfPast(c, key, ttl) {
		return
	}

	encoding, event := value.StringCompact, "incrby"
	if o.isFloat {
		encoding = value.StringText
	}
	// The event name depends on the feature level because change streams store events.
	if o.isFloat && c.Level() >= feature.IncrexLikeRedis {
		event = "incrbyfloat"
	}

	persists := o.persist && c.Level() >= feature.IncrexLikeRedis && c.Deadline(key) != 0
	c.SetEncoded(key, sum, encoding, ttl, false)
	c.Notify(core.NotifyString, event, key)
	if ttl > 0 {
		c.Notify(core.NotifyGeneric, "expire", key)
	} else if persists {
		c.Notify(core.NotifyGeneric, "persist", key)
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
				o.refuseArg(c, "Increment")
				return o, false
			}
			if o.by.isInfinite() {
				errFromLevel5(c, "ERR BYFLOAT increment cannot be Infinity", core.ErrNotFloat)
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
		// Skip the option's value. The options without a value have continued above.
		i++
	}

	if o.enx && o.expire == core.ExpireNone {
		errFromLevel5(c, "ERR ENX flag requires an expiration", core.ErrSyntax)
		return o, false
	}
	return o, boundIncrex(c, &o)
}

// boundIncrex parses the LBOUND, UBOUND and expiry arguments saved in o. The bounds have the same number type as the
// increment. If ok is false, it has replied with an error.
func boundIncrex(c *core.Call, o *increxOptions) (ok bool) {
	if !o.hasBy {
		o.by.n = 1
	}
	if !o.least.parseBound(c, o.lower, o.isFloat, math.MinInt64) {
		o.refuseArg(c, "LBOUND")
		return false
	}
	if !o.most.parseBound(c, o.upper, o.isFloat, math.MaxInt64) {
		o.refuseArg(c, "UBOUND")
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

// parse parses b into v, as a long double if isFloat is true and otherwise as an integer.
func (v *increxNumber) parse(b []byte, isFloat bool) (ok bool) {
	if !isFloat {
		v.n, ok = value.ParseInt(b)
		return ok
	}
	v.x = new(longdouble.Float)
	ok = v.x.Parse(b)
	if v.x.Inf {
		v.x.F.SetInf(b[0] == '-')
	}
	return ok
}

func (v *increxNumber) isInfinite() bool { return v.x != nil && v.x.Inf }

// parseBound parses an LBOUND or UBOUND argument into v. If arg is nil, an integer bound defaults to limit, and a
// float bound to the extreme value with the sign of limit.
func (v *increxNumber) parseBound(c *core.Call, arg []byte, isFloat bool, limit int64) bool {
	switch {
	case arg != nil:
		return v.parse(arg, isFloat) && (!v.isInfinite() || c.Level() >= feature.IncrexLikeRedis)
	case !isFloat:
		v.n = limit
	case c.Level() >= feature.IncrexLikeRedis:
		v.x = longdouble.Extreme(limit < 0)
	default:
		v.x = new(longdouble.Float)
		v.x.F.SetPrec(longdouble.Bits).SetInf(limit < 0)
	}
	return true
}
