package core

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = command("sadd", -3, Write|DenyOOM|Fast|CatSet, cmdSadd, KeyAt(1, KeyRW|KeyInsert)).verbatim()

func cmdSadd(c *Call) {
	key, members := c.Args[1], c.Args[2:]
	rec, found, ok := c.findSet(key)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	members = skipPresent(c, &s, members)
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
		c.did(stepsFor(len(m)))
	}
	c.save(key, s.Stored())
	if n > 0 {
		c.Notify(NotifySet, "sadd", key)
	}
	c.Int(n)
}

// skipPresent is Set.SkipPresent, which counts its steps.
func skipPresent(c *Call, s *value.Set, members [][]byte) [][]byte {
	for len(members) > 0 && s.Has(value.Element{Str: members[0]}, nil) {
		c.did(stepsFor(len(members[0])))
		members = members[1:]
	}
	return members
}

// hasAny is Set.HasAny, which counts its steps.
func hasAny(c *Call, s *value.Set, members [][]byte) bool {
	return anyOf(c, members, func(m []byte) bool { return s.Has(value.Element{Str: m}, nil) })
}

var _ = command("srem", -3, Write|Fast|CatSet, cmdSrem, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdSrem(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.findSet(key)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	if !hasAny(c, &s, c.Args[2:]) {
		c.Int(0)
		return
	}
	c.Int(c.removeMembers(key, rec, c.Args[2:]))
}

// removeMembers removes members of a set that has one of them, and returns how many it had.
func (c *Call) removeMembers(key []byte, rec record, members [][]byte) (n int64) {
	s := c.editSet(key, rec, true)
	for _, m := range members {
		if s.Remove(m) {
			n++
		}
		c.did(stepsFor(len(m)))
	}
	c.Notify(NotifySet, "srem", key)
	c.save(key, s.Stored())
	return n
}

var _ = command("smove", 4, Write|Fast|CatSet, cmdSmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdSmove(c *Call) {
	from, to, member := c.Args[1], c.Args[2], c.Args[3]
	src, found, ok := c.findSet(from)
	if !ok {
		return
	}
	if !found {
		c.Int(0)
		return
	}
	if _, _, ok := c.findSet(to); !ok {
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
	unixMs := s.Deadline(member)
	s.Remove(member)
	c.Notify(NotifySet, "srem", from)
	c.save(from, s.Stored())
	c.addMoved(to, member, unixMs)
	c.Int(1)
}

// addMoved adds a member to a set, with its deadline. If the set has both already, it stays as it is, to WATCH as well.
func (c *Call) addMoved(key, member []byte, unixMs int64) {
	rec, found := c.find(key)
	s := value.ReadSet(rec, found)
	before := deadlineOfMember(&s, member)
	if before != fieldAbsent && max(before, 0) == unixMs {
		return
	}
	s = c.editSet(key, rec, found)
	s.Add(member)
	s.SetDeadline(member, unixMs)
	c.save(key, s.Stored())
	if before == fieldAbsent {
		c.Notify(NotifySet, "sadd", key)
	}
	if unixMs != 0 {
		c.Notify(NotifySet, "sexpire", key)
	} else if before > 0 {
		c.Notify(NotifySet, "spersist", key)
	}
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
	for _, m := range c.Args[2:] {
		if c.did(stepsFor(len(m))); s.Has(value.Element{Str: m}, nil) {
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
	rec, found, ok := c.findSet(key)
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
		if c.Level() >= 2 { // in steps, others are picked
			some = min(left, changeMax)
		}
		s = c.editSet(key, rec, true)
		s.PopRandom(c.Rand(), some, func(member []byte) {
			if c.element(value.Element{Str: member}); c.HasReplicas() {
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
		if s.Len() > ShortRead && n*4 >= s.Len() {
			sampleSet(&s, r, n, f)
			return
		}
		for _, m := range s.RandomSome(r, n) {
			f(m, value.Element{})
		}
	}
	c.randReply(o, s.Len(), pick, pickSome, nil)
}

// sampleSet picks the same n members as Set.RandomSome does for a large share of a set. It draws while it walks through
// the set, so the walk counts its steps.
func sampleSet(s *value.Set, r value.Rand, n int, f func(a, b value.Element)) {
	left := s.Len()
	s.Each(func(m value.Element) bool {
		if int(r.Uint64N(uint64(left))) < n {
			f(m, value.Element{})
			n--
		}
		left--
		return true
	})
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
	hits := c.work().Elements()
	matcher := newGlobFilter(c, o.pattern)
	keep := func(m value.Element) bool {
		if matcher.keeps(c.work().Text(&m)) {
			hits = value.Collect(hits, &m)
		}
		return true
	}
	if next := s.Scan(cursor, o.count, keep); !matcher.stopped {
		c.scanReply(next, hits)
	}
	c.work().KeepElements(hits)
}
