package engine

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = command("sadd", -3, Write|DenyOOM|Fast|CatSet, cmdSadd, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdSadd(c *Call) {
	key, members := c.Args[1], c.Args[2:]
	rec, found, ok := c.Find(key, value.TypeSet)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	members = s.SkipPresent(members)
	if len(members) == 0 { // the set stays as it is, to WATCH and to clients' caches as well
		c.Int(0)
		return
	}
	s = c.editSet(key, rec, found)
	s.Expect(members[0], len(c.Args)-2)
	n := int64(0)
	for _, m := range members {
		if s.Add(m) {
			n++
		}
	}
	c.save(key, s.Stored())
	if n > 0 {
		c.Notify(NotifySet, "sadd", key)
	}
	c.Int(n)
}

var _ = command("srem", -3, Write|Fast|CatSet, cmdSrem, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdSrem(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeSet)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	if !s.HasAny(c.Args[2:]) {
		c.Int(0)
		return
	}
	s = c.editSet(key, rec, true)
	n := int64(0)
	for _, m := range c.Args[2:] {
		if s.Remove(m) {
			n++
		}
	}
	c.Notify(NotifySet, "srem", key)
	c.save(key, s.Stored())
	c.Int(n)
}

var _ = command("smove", 4, Write|Fast|CatSet, cmdSmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdSmove(c *Call) {
	from, to, member := c.Args[1], c.Args[2], c.Args[3]
	src, found, ok := c.Find(from, value.TypeSet)
	if !ok {
		return
	}
	if !found {
		c.Int(0)
		return
	}
	if _, _, ok := c.Find(to, value.TypeSet); !ok {
		return
	}
	s := value.ReadSet(src, true)
	switch has := s.HasAny(c.Args[3:4]); {
	case !has:
		c.Int(0)
		return
	case string(from) == string(to):
		c.Int(1)
		return
	}
	s = c.editSet(from, src, true)
	s.Remove(member)
	c.Notify(NotifySet, "srem", from)
	c.save(from, s.Stored())
	dst, found := c.find(to)
	if d := value.ReadSet(dst, found); !d.HasAny(c.Args[3:4]) { // else it stays as it is, to WATCH as well
		d = c.editSet(to, dst, found)
		d.Add(member)
		c.save(to, d.Stored())
		c.Notify(NotifySet, "sadd", to)
	}
	c.Int(1)
}

var _ = command("sismember", -3, ReadOnly|Fast|CatSet, cmdSismember, KeyAt(1, KeyRO))

func cmdSismember(c *Call) {
	needsKey, ok := c.endsWith(3, "xx")
	if !ok {
		return
	}
	switch s, ok := c.readSet(c.Args[1]); {
	case !ok:
	case s.HasAny(c.Args[2:3]):
		c.Int(1)
	case needsKey && s.Len() == 0:
		c.Int(-1)
	default:
		c.Int(0)
	}
}

var _ = command("smismember", -3, ReadOnly|Fast|CatSet, cmdSmismember, KeyAt(1, KeyRO|KeyAccess))

func cmdSmismember(c *Call) {
	s, ok := c.readSet(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for i := range c.Args[2:] {
		if s.HasAny(c.Args[2+i : 3+i]) {
			c.Int(1)
		} else {
			c.Int(0)
		}
	}
}

var _ = command("scard", 2, ReadOnly|Fast|CatSet, cmdScard, KeyAt(1, KeyRO))

func cmdScard(c *Call) {
	if s, ok := c.readSet(c.Args[1]); ok {
		c.Int(int64(s.Len()))
	}
}

var _ = command("smembers", 2, ReadOnly|CatSet, cmdSmembers, KeyAt(1, KeyRO|KeyAccess))

func cmdSmembers(c *Call) {
	if s, ok := c.readSet(c.Args[1]); ok && !c.tooSlow(s.Len()) {
		c.Set(s.Len())
		s.Each(func(m value.Element) bool {
			c.element(m)
			return true
		})
	}
}

var _ = command("spop", -2, Write|Fast|CatSet, cmdSpop, KeyAt(1, KeyRW|KeyAccess|KeyDelete))

func cmdSpop(c *Call) {
	if len(c.Args) > 3 {
		c.Err(ErrSyntax)
		return
	}
	key, counted, count := c.Args[1], len(c.Args) == 3, int64(1)
	if counted {
		var ok bool
		if count, ok = c.argPositive(2); !ok {
			return
		}
	}
	rec, found, ok := c.Find(key, value.TypeSet)
	switch {
	case !ok:
		return
	case !found && !counted:
		c.Null()
		return
	case !found || count == 0:
		c.Set(0)
		return
	}
	s := value.ReadSet(rec, true)
	if counted {
		c.Set(int(min(count, int64(s.Len()))))
	}
	if count >= int64(s.Len()) {
		s.Each(func(m value.Element) bool {
			c.element(m)
			c.did(1)
			return true
		})
		c.Notify(NotifySet, "spop", key)
		c.Delete(key)
		c.Notify(NotifyGeneric, "del", key)
		return
	}
	gone := [][]byte{key}
	for left := int(count); left > 0; {
		some := left
		if c.e.entry.level >= 2 { // in steps, others are picked
			some = min(left, changeMax)
		}
		s = c.editSet(key, rec, true)
		s.PopRandom(c.Rand(), some, func(member []byte) {
			if c.Bulk(member); c.e.feed.on {
				gone = append(gone, bytes.Clone(member))
			}
		})
		c.save(key, s.Stored())
		c.did(some)
		if left -= some; left > 0 {
			rec, _ = c.find(key)
		}
	}
	c.Notify(NotifySet, "spop", key)
	c.sends("SREM", gone...)
}

var _ = command("srandmember", -2, ReadOnly|CatSet, cmdSrandmember, KeyAt(1, KeyRO|KeyAccess))

func cmdSrandmember(c *Call) {
	if len(c.Args) > 3 {
		c.Err(ErrSyntax)
		return
	}
	o, ok := c.parseRand("")
	if !ok {
		return
	}
	s, ok := c.readSet(c.Args[1])
	if !ok {
		return
	}
	pick := func(r value.Rand, f func(a, b value.Element)) { f(s.Random(r), value.Element{}) }
	pickSome := func(r value.Rand, n int, f func(a, b value.Element)) {
		for _, m := range s.RandomSome(r, n) {
			f(m, value.Element{})
		}
	}
	c.randReply(o, s.Len(), pick, pickSome, nil)
}

var _ = command("sscan", -3, ReadOnly|CatSet, cmdSscan, KeyAt(1, KeyRO|KeyAccess)).priced(scanPrice)

func cmdSscan(c *Call) {
	cursor, ok := c.argCursor(2)
	if !ok {
		return
	}
	s, ok := c.readSet(c.Args[1])
	if !ok {
		return
	}
	if s.Len() == 0 {
		c.scanReply(0, nil)
		return
	}
	o, ok := c.parseScanOptions(3)
	if !ok {
		return
	}
	var hits []value.Element
	keep := func(m value.Element) bool {
		if o.pattern == nil || Match(o.pattern, m.Append(nil)) {
			hits = append(hits, m)
		}
		return true
	}
	next := s.Scan(cursor, o.count, keep)
	c.scanReply(next, hits)
}

var _ = command("sinter", -2, ReadOnly|CatSet, cmdSinter, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSinter(c *Call) { c.setOperation(interSets, c.Args[1:]) }

var _ = command("sunion", -2, ReadOnly|CatSet, cmdSunion, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSunion(c *Call) { c.setOperation(unionSets, c.Args[1:]) }

var _ = command("sdiff", -2, ReadOnly|CatSet, cmdSdiff, KeysFrom(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdSdiff(c *Call) { c.setOperation(diffSets, c.Args[1:]) }

var _ = command("sinterstore", -3, Write|DenyOOM|CatSet, cmdSinterstore,
	KeyAt(1, KeyRW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim()

func cmdSinterstore(c *Call) { c.setStore(interSets, "sinterstore") }

var _ = command("sunionstore", -3, Write|DenyOOM|CatSet, cmdSunionstore,
	KeyAt(1, KeyOW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim()

func cmdSunionstore(c *Call) { c.setStore(unionSets, "sunionstore") }

var _ = command("sdiffstore", -3, Write|DenyOOM|CatSet, cmdSdiffstore,
	KeyAt(1, KeyOW|KeyUpdate), KeysFrom(2, KeyRO|KeyAccess)).walksKeys(1).verbatim()

func cmdSdiffstore(c *Call) { c.setStore(diffSets, "sdiffstore") }

// setOp calls f once for each member of the result, until f returns false.
type setOp func(c *Call, sets []value.Set, f func(value.Element) bool)

func (c *Call) readSets(keys [][]byte) ([]value.Set, bool) {
	sets := make([]value.Set, len(keys))
	for i, key := range keys {
		var ok bool
		if sets[i], ok = c.readSet(key); !ok {
			return nil, false
		}
	}
	return sets, true
}

// setsTooSlow reports whether walking through these sets takes so long that the
// call must run in the background.
func (c *Call) setsTooSlow(sets []value.Set) bool {
	n := 0
	for i := range sets {
		n += sets[i].Len()
	}
	return c.tooSlow(n)
}

func (c *Call) setOperation(op setOp, keys [][]byte) {
	sets, ok := c.readSets(keys)
	if !ok || c.setsTooSlow(sets) {
		return
	}
	var all []value.Element
	op(c, sets, func(m value.Element) bool {
		all = append(all, m)
		return true
	})
	c.Set(len(all))
	for _, m := range all {
		c.element(m)
	}
}

func (c *Call) setStore(op setOp, event string) {
	key := c.Args[1]
	sets, ok := c.readSets(c.Args[2:])
	if !ok {
		return
	}
	result := c.work().Set(record{}, false, nil)
	var buf []byte
	op(c, sets, func(m value.Element) bool {
		buf = m.Append(buf[:0])
		result.Add(buf)
		return true
	})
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

func interSets(c *Call, sets []value.Set, f func(value.Element) bool) {
	sets = slices.Clone(sets)
	slices.SortStableFunc(sets, func(a, b value.Set) int { return a.Len() - b.Len() })
	var buf []byte
	sets[0].Each(func(m value.Element) bool {
		c.did(len(sets))
		for i := range sets[1:] {
			if !sets[1+i].Has(m, &buf) {
				return true
			}
		}
		return f(m)
	})
}

func unionSets(c *Call, sets []value.Set, f func(value.Element) bool) {
	var buf []byte
	for i := range sets {
		more := true
		sets[i].Each(func(m value.Element) bool {
			c.did(1 + i)
			for j := range sets[:i] {
				if sets[j].Has(m, &buf) {
					return true
				}
			}
			more = f(m)
			return more
		})
		if !more {
			return
		}
	}
}

func diffSets(c *Call, sets []value.Set, f func(value.Element) bool) {
	var buf []byte
	sets[0].Each(func(m value.Element) bool {
		c.did(len(sets))
		for j := range sets[1:] {
			if sets[1+j].Has(m, &buf) {
				return true
			}
		}
		return f(m)
	})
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
	sets, ok := c.readSets(keys)
	if !ok || c.setsTooSlow(sets) {
		return
	}
	n := int64(0)
	op(c, sets, func(value.Element) bool {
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
