package core

import "github.com/laurocaetano/foxtail/engine/value"

// Commands on ranges of sorted sets, by rank, score or member.

type rangeBy uint8

const (
	byAny rangeBy = iota
	byRank
	byScore
	byLex
)

// zrange is a range as the arguments describe it.
type zrange struct {
	by         rangeBy
	start, end int64 // byRank

	min, max         float64 // byScore
	minLex, maxLex   []byte  // byLex
	minOpen, maxOpen bool    // the bound itself is not in the range
	minEnd, maxEnd   int8    // byLex: -1 for "-", 1 for "+"

	reverse, limited bool
	offset, count    int64
	needsKey         bool // XX: the reply for an absent key is null
}

// parseBounds reads the two bounds. lower is the argument with the lower one.
func (c *Call) parseBounds(z *zrange, lower, upper int) bool {
	var ok bool
	switch z.by {
	case byRank:
		if z.start, ok = c.ArgInt(lower); !ok {
			return false
		}
		z.end, ok = c.ArgInt(upper)
		return ok
	case byScore:
		if z.min, z.minOpen, ok = scoreBound(c.Args[lower]); ok {
			z.max, z.maxOpen, ok = scoreBound(c.Args[upper])
		}
		if !ok {
			c.Err("ERR min or max is not a float")
		}
		return ok
	default:
		if z.minLex, z.minOpen, z.minEnd, ok = lexBound(c.Args[lower]); ok {
			z.maxLex, z.maxOpen, z.maxEnd, ok = lexBound(c.Args[upper])
		}
		if !ok {
			c.Err(errLexRange)
		}
		return ok
	}
}

func scoreBound(b []byte) (score float64, open, ok bool) {
	if len(b) > 0 && b[0] == '(' {
		b, open = b[1:], true
	}
	score, _, ok = value.Strtod(b)
	return score, open, ok
}

func lexBound(b []byte) (member []byte, open bool, end int8, ok bool) {
	switch {
	case len(b) == 1 && b[0] == '-':
		return nil, false, -1, true
	case len(b) == 1 && b[0] == '+':
		return nil, false, 1, true
	case len(b) > 0 && b[0] == '(':
		return b[1:], true, 0, true
	case len(b) > 0 && b[0] == '[':
		return b[1:], false, 0, true
	}
	return nil, false, 0, false
}

// ranks converts the range into the rank of its first member and the number of
// members.
func (z *zrange) ranks(c *Call, s *value.Zset) (from, n int) {
	switch z.by {
	case byRank:
		from, n = rangeIn(z.start, z.end, s.Len())
		if z.reverse {
			from = s.Len() - from - n
		}
		return from, n
	case byScore:
		from = s.CountBelow(z.min, z.minOpen)
		n = s.CountBelow(z.max, !z.maxOpen) - from
	default:
		from = countMembers(c, s, func(m value.Element) bool { return before(m, z.minLex, z.minEnd, z.minOpen) })
		n = countMembers(c, s, func(m value.Element) bool { return before(m, z.maxLex, z.maxEnd, !z.maxOpen) }) - from
	}
	n = max(n, 0)
	if z.limited {
		from, n = z.limit(from, n)
	}
	return from, n
}

// countMembers returns how many members come before a bound of a lexicographical range.
func countMembers(c *Call, s *value.Zset, isBefore func(value.Element) bool) int {
	if c.Level() < 5 {
		return s.CountMembersWhile(isBefore)
	}
	return s.CountMembersByRank(isBefore)
}

// before reports whether a member is below a bound, or, if inclusive is set, at
// it.
func before(m value.Element, bound []byte, end int8, inclusive bool) bool {
	if end != 0 {
		return end > 0
	}
	text := m.Str
	if m.IsInt {
		var buf [20]byte
		text = m.Append(buf[:0])
	}
	return string(text) < string(bound) || inclusive && string(text) == string(bound)
}

// limit applies LIMIT, whose offset counts from the end at which the reply
// begins.
func (z *zrange) limit(from, n int) (int, int) {
	if z.offset < 0 || z.offset >= int64(n) {
		return from, 0
	}
	take := n - int(z.offset)
	if z.count >= 0 {
		take = int(min(z.count, int64(take)))
	}
	if z.reverse {
		return from + n - int(z.offset) - take, take
	}
	return from + int(z.offset), take
}

var _ = command("zrange", -4, ReadOnly|CatSortedSet, cmdZrange, KeyAt(1, KeyRO|KeyAccess))

func cmdZrange(c *Call) { c.zrange(1, zrange{}, false) }

var _ = command("zrangestore", -5, Write|DenyOOM|CatSortedSet, cmdZrangestore,
	KeyAt(1, KeyOW|KeyUpdate), KeyAt(2, KeyRO|KeyAccess)).priced(replacedPrice).verbatim().multiplies(nil)

func cmdZrangestore(c *Call) { c.zrange(2, zrange{}, true) }

var _ = command("zrevrange", -4, ReadOnly|CatSortedSet, cmdZrevrange, KeyAt(1, KeyRO|KeyAccess))

func cmdZrevrange(c *Call) { c.zrange(1, zrange{by: byRank, reverse: true}, false) }

var _ = command("zrangebyscore", -4, ReadOnly|CatSortedSet, cmdZrangebyscore, KeyAt(1, KeyRO|KeyAccess))

func cmdZrangebyscore(c *Call) { c.zrangeForward(byScore) }

var _ = command("zrangebylex", -4, ReadOnly|CatSortedSet, cmdZrangebylex, KeyAt(1, KeyRO|KeyAccess))

func cmdZrangebylex(c *Call) { c.zrangeForward(byLex) }

var _ = command("zrevrangebyscore", -4, ReadOnly|CatSortedSet, cmdZrevrangebyscore, KeyAt(1, KeyRO|KeyAccess))

func cmdZrevrangebyscore(c *Call) { c.zrange(1, zrange{by: byScore, reverse: true}, false) }

var _ = command("zrevrangebylex", -4, ReadOnly|CatSortedSet, cmdZrevrangebylex, KeyAt(1, KeyRO|KeyAccess))

func cmdZrevrangebylex(c *Call) { c.zrange(1, zrange{by: byLex, reverse: true}, false) }

func (c *Call) zrangeForward(by rangeBy) { c.zrangeParsed(1, zrange{by: by}, false, false) }

func (c *Call) zrange(key int, z zrange, store bool) {
	c.zrangeParsed(key, z, store, z.by == byAny)
}

// zrangeOptions reads the options after the bounds. free permits BYSCORE, BYLEX
// and REV. If ok is false, it has replied with an error.
func (c *Call) zrangeOptions(key int, z *zrange, store, free bool) (withScores, ok bool) {
	z.count = -1
	for i := key + 3; i < len(c.Args); i++ {
		switch {
		case !store && c.ArgIs(i, "withscores"):
			withScores = true
		case !store && c.Level() >= 4 && c.ArgIs(i, "xx"):
			z.needsKey = true
		case c.ArgIs(i, "limit") && i+2 < len(c.Args):
			if z.offset, ok = c.ArgInt(i + 1); !ok {
				return false, false
			}
			if z.count, ok = c.ArgInt(i + 2); !ok {
				return false, false
			}
			z.limited = true
			i += 2
		case free && !z.reverse && c.ArgIs(i, "rev"):
			z.reverse = true
		case z.by == byAny && c.ArgIs(i, "bylex"):
			z.by = byLex
		case z.by == byAny && c.ArgIs(i, "byscore"):
			z.by = byScore
		default:
			c.Err(ErrSyntax)
			return false, false
		}
	}
	if z.by == byAny {
		z.by = byRank
	}
	if z.by == byRank && z.count != -1 {
		c.Err("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
		return false, false
	}
	if withScores && z.by == byLex {
		c.Err("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
		return false, false
	}
	return withScores, true
}

// zrangeParsed reads the options and the bounds, and replies with the range or
// stores it.
func (c *Call) zrangeParsed(key int, z zrange, store, free bool) {
	withScores, ok := c.zrangeOptions(key, &z, store, free)
	if !ok {
		return
	}
	lower, upper := key+1, key+2
	if z.reverse && z.by != byRank {
		lower, upper = upper, lower
	}
	if !c.parseBounds(&z, lower, upper) {
		return
	}
	s, ok := c.readZset(c.Args[key])
	if !ok {
		return
	}
	if z.needsKey && s.Len() == 0 {
		c.NullArray()
		return
	}
	from, n := z.ranks(c, &s)
	if store {
		c.zrangeStore(&z, &s, from, n)
		return
	}
	if c.tooSlow(n) {
		return
	}
	nested := withScores && c.Proto() == 3
	if withScores && !nested {
		c.Array(2 * n)
	} else {
		c.Array(n)
	}
	s.Walk(from, n, z.reverse, withScores, func(member value.Element, score float64) {
		if nested {
			c.Array(2)
		}
		c.element(member)
		if withScores {
			c.Double(score)
		}
	})
}

func (c *Call) zrangeStore(z *zrange, s *value.Zset, from, n int) {
	bytes, work := 0, newTally(c)
	s.Walk(from, n, z.reverse, false, func(member value.Element, _ float64) {
		bytes += scoredBytes(member.Len())
		work.add(4 * stepsFor(len(member.Str)))
	})
	if work.stopped || !c.fits(bytes) {
		return
	}
	c.storeZset(c.Args[1], s.Range(from, n, c.did), "zrangestore", true)
}

var _ = command("zcount", 4, ReadOnly|Fast|CatSortedSet, cmdZcount, KeyAt(1, KeyRO|KeyAccess))

func cmdZcount(c *Call) { c.zcount(byScore) }

var _ = command("zlexcount", 4, ReadOnly|Fast|CatSortedSet, cmdZlexcount, KeyAt(1, KeyRO|KeyAccess))

func cmdZlexcount(c *Call) { c.zcount(byLex) }

func (c *Call) zcount(by rangeBy) {
	z := zrange{by: by}
	if !c.parseBounds(&z, 2, 3) {
		return
	}
	if s, ok := c.readZset(c.Args[1]); ok {
		_, n := z.ranks(c, &s)
		c.Int(int64(n))
	}
}

var _ = command("zremrangebyrank", 4, Write|CatSortedSet, cmdZremrangebyrank, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdZremrangebyrank(c *Call) { c.zremrange(byRank, "zremrangebyrank") }

var _ = command("zremrangebyscore", 4, Write|CatSortedSet, cmdZremrangebyscore, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdZremrangebyscore(c *Call) { c.zremrange(byScore, "zremrangebyscore") }

var _ = command("zremrangebylex", 4, Write|CatSortedSet, cmdZremrangebylex, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdZremrangebylex(c *Call) { c.zremrange(byLex, "zremrangebylex") }

func (c *Call) zremrange(by rangeBy, event string) {
	z := zrange{by: by}
	if !c.parseBounds(&z, 2, 3) {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeZset)
	if !ok {
		return
	}
	s := value.ReadZset(rec, found)
	from, n := z.ranks(c, &s)
	if n > 0 {
		c.Notify(NotifyZset, event, key)
	}
	for left := n; left > 0; {
		some, steps := changeSize(rec, left)
		left -= some
		s = c.editZset(key, rec, true)
		s.DeleteRange(from, some)
		c.save(key, s.Stored())
		c.did(steps)
		rec, _ = c.find(key)
	}
	c.Int(int64(n))
}
