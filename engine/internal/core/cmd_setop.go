package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Intersections, unions and differences of sets. The members of a stored result have no deadlines.

var _ = command("sinter", -2, ReadOnly|CatSet, cmdSinter, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSinter(c *Call) { c.setOperation(interSets, c.Args[1:]) }

var _ = command("sunion", -2, ReadOnly|CatSet, cmdSunion, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSunion(c *Call) { c.setOperation(unionSets, c.Args[1:]) }

var _ = command("sdiff", -2, ReadOnly|CatSet, cmdSdiff, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSdiff(c *Call) { c.setOperation(diffSets, c.Args[1:]) }

var _ = command("sinterstore", -3, Write|DenyOOM|CatSet, cmdSinterstore,
	KeyAt(1, KeyRW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim().multiplies(nil)

func cmdSinterstore(c *Call) { c.setStore(interSets, "sinterstore") }

var _ = command("sunionstore", -3, Write|DenyOOM|CatSet, cmdSunionstore,
	KeyAt(1, KeyOW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim().multiplies(nil)

func cmdSunionstore(c *Call) { c.setStore(unionSets, "sunionstore") }

var _ = command("sdiffstore", -3, Write|DenyOOM|CatSet, cmdSdiffstore,
	KeyAt(1, KeyOW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim().multiplies(nil)

func cmdSdiffstore(c *Call) { c.setStore(diffSets, "sdiffstore") }

// setOp is an operation on sets.
type setOp int

const (
	interSets setOp = iota
	unionSets
	diffSets
)

// each calls f once for each member of the result, until f returns false. It may reorder sets.
func (op setOp) each(c *Call, sets []value.Set, f func(value.Element) bool) {
	switch op {
	case interSets:
		slices.SortStableFunc(sets, func(a, b value.Set) int { return a.Len() - b.Len() })
		sets[0].EachIn(sets[1:], true, c.did, f)
	case unionSets:
		for i := range sets {
			if !sets[i].EachIn(sets[:i], false, c.did, f) {
				return
			}
		}
	default:
		sets[0].EachIn(sets[1:], false, c.did, f)
	}
}

// price adds set i to the price of the sets before it. steps is the work of walking through that set once, and n is
// the number of all sets.
func (op setOp) price(before, steps, i, n int) int {
	switch {
	case op == unionSets:
		return before + cost(steps, 1+i)
	case i == 0:
		return cost(steps, n)
	case op == interSets: // only the smallest set is walked through
		return min(before, cost(steps, n))
	}
	return before
}

// stepsToWalk returns the work of going through all elements of a key, or 0 if it is absent.
func stepsToWalk(c *Call, key []byte) int {
	if rec, found := c.peek(key); found {
		return value.Len(rec) + rec.Size()/bytesPerStep
	}
	return 0
}

// indexedSetsMax is how many sets of one operation may build an index, since a command may name a key many times.
const indexedSetsMax = 64

// readSets returns the sets of an operation, and states its price. If it returns false, the handler must return.
func (c *Call) readSets(op setOp, keys [][]byte) ([]value.Set, bool) {
	sets, price := make([]value.Set, len(keys)), 0
	for i, key := range keys {
		var ok bool
		if sets[i], ok = c.readSet(key); !ok {
			return nil, false
		}
		if i >= indexedSetsMax {
			sets[i].LimitMemory()
		}
		price = op.price(price, stepsToWalk(c, key), i, len(keys))
		c.did(1)
	}
	return sets, affords(c, price)
}

func (c *Call) setOperation(op setOp, keys [][]byte) {
	sets, ok := c.readSets(op, keys)
	if !ok {
		return
	}
	all := c.work().Elements()
	op.each(c, sets, func(m value.Element) bool {
		all = value.Collect(all, &m)
		return true
	})
	c.Set(len(all))
	for _, m := range all {
		c.element(m)
		c.did(1)
	}
	c.work().KeepElements(all)
}

func (c *Call) setStore(op setOp, event string) {
	key := c.Args[1]
	sets, ok := c.readSets(op, c.Args[2:])
	if !ok {
		return
	}
	result := c.work().Set(record{}, false, nil)
	const memberOverhead = 16
	size := newResultSize(c)
	op.each(c, sets, func(m value.Element) bool {
		if !size.add(m.Len() + memberOverhead) {
			return false
		}
		result.AddNew(m)
		return true
	})
	if !size.fits() {
		return
	}
	defer c.blessAgain(key, c.isBlessed(key))
	existed := c.Delete(key)
	n := result.Len()
	if n > 0 {
		c.save(key, result.Stored())
		c.Notify(NotifySet, event, key)
	} else if existed {
		c.Notify(NotifyGeneric, "del", key)
	}
	c.Int(int64(n))
}

var _ = command("sintercard", -3, ReadOnly|CatSet, cmdSintercard, keysCounted(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSintercard(c *Call) { c.setCard(interSets, false) }

var _ = command("sunioncard", -3, ReadOnly|CatSet, cmdSunioncard, keysCounted(1, KeyRO|KeyAccess)).walksKeys(1).from(2)

func cmdSunioncard(c *Call) { c.setCard(unionSets, true) }

var _ = command("sdiffcard", -3, ReadOnly|CatSet, cmdSdiffcard, keysCounted(1, KeyRO|KeyAccess)).walksKeys(1).from(2)

func cmdSdiffcard(c *Call) { c.setCard(diffSets, false) }

// setCard replies with the number of members of a result. approx: the option APPROX is allowed,
// which changes nothing, as the exact number costs no memory here.
func (c *Call) setCard(op setOp, approx bool) {
	keys, limit, ok := c.parseCard(approx)
	if !ok {
		return
	}
	sets, ok := c.readSets(op, keys)
	if !ok {
		return
	}
	n := int64(0)
	op.each(c, sets, func(value.Element) bool {
		n++
		return n != limit
	})
	c.Int(n)
}

// parseCard reads the arguments of SINTERCARD and the like. A limit of 0 is none.
func (c *Call) parseCard(approx bool) (keys [][]byte, limit int64, ok bool) {
	n, isInt := value.ParseInt(c.Args[1])
	if !isInt || n <= 0 {
		c.Err("ERR numkeys should be greater than 0")
		return nil, 0, false
	}
	if n > int64(len(c.Args)-2) {
		c.Err("ERR Number of keys can't be greater than number of args")
		return nil, 0, false
	}
	for i := 2 + int(n); i < len(c.Args); i++ {
		if approx && c.ArgIs(i, "approx") {
			continue
		}
		if i+1 == len(c.Args) || !c.ArgIs(i, "limit") {
			c.Err(ErrSyntax)
			return nil, 0, false
		}
		i++
		if limit, isInt = value.ParseInt(c.Args[i]); !isInt || limit < 0 {
			c.Err("ERR LIMIT can't be negative")
			return nil, 0, false
		}
	}
	return c.Args[2 : 2+n], limit, true
}
