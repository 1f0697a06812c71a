package core

import "github.com/laurocaetano/foxtail/engine/value"

const (
	errNotHll     Error = "WRONGTYPE Key is not a valid HyperLogLog string value."
	errCorruptHll Error = "INVALIDOBJ Corrupted HLL object detected"
)

// readHll finds a HyperLogLog. If it returns false, it has replied with an
// error: the key holds something else.
func (c *Call) readHll(key []byte) (val []byte, found, ok bool) {
	val, found, ok = c.GetString(key)
	if found && ok && !value.IsHLL(val) {
		c.Err(errNotHll)
		return nil, true, false
	}
	return val, found, ok
}

// editHll returns a copy that may be changed, or a new empty one.
func (c *Call) editHll(b []byte, found bool) []byte {
	if found {
		return c.work().Copy(b)
	}
	return value.NewHLL(c.work().Copy(nil))
}

// saveHll stores a changed copy.
func (c *Call) saveHll(key, b []byte) {
	value.ClearHLLCache(b)
	c.SetString(key, b, keepTTL)
	c.work().Keep(b)
	c.Notify(NotifyString, "pfadd", key)
}

var _ = command("pfadd", -2, Write|DenyOOM|Fast|CatHyperLogLog, cmdPfadd, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdPfadd(c *Call) {
	key := c.Args[1]
	b, found, ok := c.readHll(key)
	if !ok || !affords(c, cost(len(b)/bytesPerStep/64, len(c.Args))) { // only a forged value is so long
		return
	}
	changed, isCopy := !found, false
	if !found {
		b, isCopy = c.editHll(nil, false), true
	}
	for _, e := range c.Args[2:] {
		if !isCopy && value.MayChangeHLL(b, e) {
			b, isCopy = c.editHll(b, true), true
		}
		if isCopy {
			var added bool
			if b, added, ok = value.AddHLL(b, e, c.Config().Limits.HllSparseMaxBytes); !ok {
				c.Err(errCorruptHll)
				return
			}
			changed = changed || added
		}
		c.did(8 + len(e)/bytesPerStep + len(b)/bytesPerStep/64)
	}
	if !changed {
		c.Int(0)
		return
	}
	c.saveHll(key, b)
	c.Int(1)
}

const (
	hllSteps      = 128      // the work of going through the registers of one HyperLogLog
	hllDenseBytes = 12 << 10 // about the size of the largest one
)

// uniteHll merges the HyperLogLogs at some keys into u. If it returns false, the
// handler must return.
func (c *Call) uniteHll(keys [][]byte, u *value.HLLUnion) bool {
	if !affords(c, cost(len(keys), hllSteps)) {
		return false
	}
	for _, key := range keys {
		c.did(hllSteps)
		b, found, ok := c.readHll(key)
		if !ok {
			return false
		}
		if found && !u.Add(b) {
			c.Err(errCorruptHll)
			return false
		}
	}
	return true
}

var _ = command("pfcount", -2, ReadOnly|MayReplicate|CatHyperLogLog, cmdPfcount, KeysFrom(1, KeyRW|KeyAccess)).
	walksKeys(1)

func cmdPfcount(c *Call) {
	if len(c.Args) > 2 {
		countHllUnion(c)
		return
	}
	if !affords(c, hllSteps) {
		return
	}
	c.did(hllSteps)
	switch b, found, ok := c.readHll(c.Args[1]); {
	case !ok:
	case !found:
		c.Int(0)
	default:
		if n, ok := value.CountHLL(c.Args[1], b); ok {
			c.Int(n)
		} else {
			c.Err(errCorruptHll)
		}
	}
}

func countHllUnion(c *Call) {
	var u value.HLLUnion
	if c.uniteHll(c.Args[1:], &u) {
		c.Int(u.Count())
	}
}

var _ = command("pfmerge", -2, Write|DenyOOM|CatHyperLogLog, cmdPfmerge,
	KeyAt(1, KeyRW|KeyAccess|KeyInsert), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim().multiplies(nil)

func cmdPfmerge(c *Call) {
	var u value.HLLUnion
	if !c.uniteHll(c.Args[1:], &u) {
		return
	}
	key := c.Args[1]
	b, found, _ := c.readHll(key)
	if !c.fits(hllDenseBytes - len(b)) {
		return
	}
	b, ok := u.AddTo(c.editHll(b, found), c.Config().Limits.HllSparseMaxBytes)
	if !ok {
		c.Err(errCorruptHll)
		return
	}
	c.saveHll(key, b)
	c.OK()
}
