package core

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = command("increx", -2, Write|DenyOOM|Fast|CatString, cmdIncrex, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).from(2)

// increxOptions are the options of INCREX.
type increxOptions struct {
	by           increxNumber
	hasBy        bool
	isFloat      bool
	lower, upper []byte // arguments; nil: the limits of the type
	least, most  increxNumber
	saturate     bool
	persist, enx bool // ENX: only a key without a deadline gets one
	expire       expireUnit
	expireAt     []byte
	deadline     int64
}

// increxNumber is an integer, or with BYFLOAT a finite long double. Only a missing bound is infinite.
type increxNumber struct {
	n int64
	x *longDouble
}

// cmdIncrex adds to a number within bounds, and sets the key's deadline. It replies with the new number
// and with what was added.
func cmdIncrex(c *Call) {
	o, ok := c.parseIncrex()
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
		increxFloat(c, &o, new(longDouble))
	}
}

func increxInteger(c *Call, o *increxOptions, old int64) {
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
	c.storeIncrex(strconv.AppendInt(c.scratch(), sum, 10), o)
	c.Array(2)
	c.Int(sum)
	c.Int(added)
}

func increxFloat(c *Call, o *increxOptions, old *longDouble) {
	sum := new(longDouble)
	sum.f.Copy(&old.f)
	finite := sum.add(o.by.x)
	if bound := o.passed(sum); bound != nil || !finite {
		if !o.saturate {
			c.Array(2)
			c.Double(old.double())
			c.Double(0)
			return
		}
		if sum = bound; !finite || sum.f.IsInf() {
			c.Err("ERR increment would produce NaN or Infinity")
			return
		}
	}
	added := new(longDouble)
	added.f.Sub(&sum.f, &old.f)
	c.storeIncrex(sum.appendTo(c.scratch()), o)
	c.Array(2)
	c.Double(sum.double())
	c.Double(added.double())
}

// notNumber is the error for what is no number of the increment's kind.
func (o *increxOptions) notNumber() Error {
	if o.isFloat {
		return ErrNotFloat
	}
	return ErrNotInt
}

// passed returns the bound that a sum is beyond; nil if it is within both.
func (o *increxOptions) passed(sum *longDouble) *longDouble {
	switch {
	case sum.f.Cmp(&o.most.x.f) > 0:
		return o.most.x
	case sum.f.Cmp(&o.least.x.f) < 0:
		return o.least.x
	}
	return nil
}

func (c *Call) storeIncrex(sum []byte, o *increxOptions) {
	key, ttl := c.Args[1], keepTTL
	if o.persist {
		ttl = noTTL
	} else if o.expire != expireNone && !(o.enx && c.Deadline(key) != 0) {
		ttl = o.deadline
	}
	encoding := value.StringCompact
	if o.isFloat {
		encoding = value.StringText
	}
	c.setString(key, sum, encoding, ttl, false)
	c.Notify(NotifyString, "incrby", key)
	if ttl > 0 {
		c.Notify(NotifyGeneric, "expire", key)
	}
}

// parseIncrex reads the options. If it returns false, it has replied with an error.
func (c *Call) parseIncrex() (o increxOptions, ok bool) {
	for i := 2; i < len(c.Args); i++ {
		a, next := c.Args[i], []byte(nil)
		if i+1 < len(c.Args) {
			next = c.Args[i+1]
		}
		hasTime := o.persist || o.expire != expireNone
		switch unit := expiryWord(a); {
		case EqualFold(a, "saturate"):
			o.saturate = true
			continue
		case EqualFold(a, "enx"):
			o.enx = true
			continue
		case EqualFold(a, "persist") && !hasTime:
			o.persist = true
			continue
		case next == nil:
			c.Err(ErrSyntax)
			return o, false
		case (EqualFold(a, "byint") || EqualFold(a, "byfloat")) && !o.hasBy:
			o.hasBy, o.isFloat = true, EqualFold(a, "byfloat")
			if !o.by.parse(next, o.isFloat) {
				c.Err(o.notNumber())
				return o, false
			}
		case EqualFold(a, "lbound") && o.lower == nil:
			o.lower = next
		case EqualFold(a, "ubound") && o.upper == nil:
			o.upper = next
		case unit != expireNone && !hasTime:
			o.expire, o.expireAt = unit, next
		default:
			c.Err(ErrSyntax)
			return o, false
		}
		i++
	}
	if o.enx && o.expire == expireNone {
		c.Err(ErrSyntax)
		return o, false
	}
	return o, c.boundIncrex(&o)
}

// boundIncrex reads the bounds, whose kind is that of the increment, and the deadline.
func (c *Call) boundIncrex(o *increxOptions) (ok bool) {
	if !o.hasBy {
		o.by.n = 1
	}
	if !o.least.parseBound(o.lower, o.isFloat, math.MinInt64) || !o.most.parseBound(o.upper, o.isFloat, math.MaxInt64) {
		c.Err(o.notNumber())
		return false
	}
	if o.least.n > o.most.n || o.isFloat && o.least.x.f.Cmp(&o.most.x.f) > 0 {
		c.Err("ERR LBOUND can't be greater than UBOUND")
		return false
	}
	if o.expire != expireNone {
		o.deadline, ok = c.deadline(o.expireAt, o.expire)
		return ok
	}
	return true
}

// parse reads a finite float, or an integer.
func (v *increxNumber) parse(b []byte, isFloat bool) (ok bool) {
	if isFloat {
		v.x = new(longDouble)
		return v.x.parse(b) && !v.x.inf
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
		*v = increxNumber{x: new(longDouble)}
		v.x.f.SetPrec(longDoubleBits).SetInf(limit < 0)
	}
	return true
}

// double returns the double that is nearest to the digits of x.
func (x *longDouble) double() float64 {
	var text [48]byte
	f, _ := strconv.ParseFloat(string(x.appendTo(text[:0])), 64) // only too many digits, which round
	return f
}
