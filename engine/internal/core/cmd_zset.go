package core

import (
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// zaddOptions are the options of ZADD. ZINCRBY is ZADD with INCR.
type zaddOptions struct {
	nx, xx, gt, lt, ch, incr bool
}

var _ = command("zadd", -4, Write|DenyOOM|Fast|CatSortedSet, cmdZadd, KeyAt(1, KeyRW|KeyUpdate)).verbatim()

func cmdZadd(c *Call) {
	var o zaddOptions
	i := 2
options:
	for ; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "nx"):
			o.nx = true
		case c.ArgIs(i, "xx"):
			o.xx = true
		case c.ArgIs(i, "gt"):
			o.gt = true
		case c.ArgIs(i, "lt"):
			o.lt = true
		case c.ArgIs(i, "ch"):
			o.ch = true
		case c.ArgIs(i, "incr"):
			o.incr = true
		default:
			break options
		}
	}
	pairs := c.Args[i:]
	switch {
	case len(pairs) == 0 || len(pairs)%2 != 0:
		c.Err(ErrSyntax)
	case o.nx && o.xx:
		c.Err("ERR XX and NX options at the same time are not compatible")
	case o.gt && o.nx || o.lt && o.nx || o.gt && o.lt:
		c.Err("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(pairs) > 2:
		c.Err("ERR INCR option supports a single increment-element pair")
	default:
		c.zadd(o, pairs)
	}
}

var _ = command("zincrby", 4, Write|DenyOOM|Fast|CatSortedSet, cmdZincrby,
	KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim()

func cmdZincrby(c *Call) { c.zadd(zaddOptions{incr: true}, c.Args[2:4]) }

// zadd stores pairs of score and member.
func (c *Call) zadd(o zaddOptions, pairs [][]byte) {
	var few [16]float64
	scores := slices.Grow(few[:0], len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		score, ok := value.ParseFloat(pairs[i])
		if !ok {
			c.Err(ErrNotFloat)
			return
		}
		scores = append(scores, score)
		c.did(stepsFor(16 * len(pairs[i])))
	}
	rec, found, ok := c.Find(c.Args[1], value.TypeZset)
	if !ok {
		return
	}
	switch {
	case !found && o.xx && o.incr:
		c.Null()
	case !found && o.xx:
		c.Int(0)
	case found || !zaddInBulk(c, pairs, scores):
		zaddEach(c, o, rec, found, pairs, scores)
	}
}

// zaddInBulk is ZADD for an absent key and many different members. In other cases it does nothing and returns false.
func zaddInBulk(c *Call, pairs [][]byte, scores []float64) bool {
	if len(scores) <= max(c.work().Config.Limits.ZsetMaxListpackEntries, 1) {
		return false
	}
	members := make([]value.Scored, len(scores))
	for i, score := range scores {
		members[i] = value.Scored{Score: score, Member: string(pairs[2*i+1])}
		c.did(stepsFor(len(pairs[2*i+1])))
	}
	s, ok := c.work().BigZsetOf(members, c.did)
	if ok {
		c.save(c.Args[1], s.Stored())
		c.Notify(NotifyZset, "zadd", c.Args[1])
		c.Int(int64(len(members)))
	}
	return ok
}

// zaddEach stores the pairs one by one.
func zaddEach(c *Call, o zaddOptions, rec record, found bool, pairs [][]byte, scores []float64) {
	key := c.Args[1]
	s := value.ReadZset(rec, found)
	editing := false
	added, updated := int64(0), int64(0)
	for i, score := range scores {
		member := pairs[2*i+1]
		c.did(2 * stepsFor(len(member)))
		spot := s.Find(member)
		old, has := spot.Score, spot.Found
		score, change, ok := o.newScore(score, old, has)
		if !ok {
			c.Err("ERR resulting score is not a number (NaN)")
			return // INCR takes one pair: nothing has been changed
		}
		scores[i] = score
		switch {
		case !change:
			if o.incr {
				c.zaddIncrReply(score, has && !o.nx && (!o.gt || score > old) && (!o.lt || score < old))
				return
			}
			continue
		case has:
			updated++
		default:
			added++
		}
		if !editing {
			s, editing = c.editZset(key, rec, found), true
		}
		s.Put(spot, member, score)
	}
	if editing {
		c.save(key, s.Stored())
		if o.incr {
			c.Notify(NotifyZset, "zincr", key)
		} else {
			c.Notify(NotifyZset, "zadd", key)
		}
	}
	o.reply(c, scores[0], added, updated)
}

func (o *zaddOptions) reply(c *Call, firstScore float64, added, updated int64) {
	switch {
	case o.incr:
		c.Double(firstScore)
	case o.ch:
		c.Int(added + updated)
	default:
		c.Int(added)
	}
}

// zaddIncrReply replies to an INCR that changed nothing: with the score if it
// is the same, with nil if the options did not permit the change.
func (c *Call) zaddIncrReply(score float64, same bool) {
	if same {
		c.Double(score)
	} else {
		c.Null()
	}
}

// newScore returns the new score, and whether the options permit to store it.
// ok is false if it would not be a number.
func (o zaddOptions) newScore(score, old float64, has bool) (result float64, change, ok bool) {
	if !has {
		return score, !o.xx, true
	}
	if o.nx {
		return old, false, true
	}
	if o.incr {
		if score += old; math.IsNaN(score) {
			return 0, false, false
		}
	}
	if o.gt && score <= old || o.lt && score >= old {
		return score, false, true
	}
	return score, score != old, true
}

var _ = command("zrem", -3, Write|Fast|CatSortedSet, cmdZrem, KeyAt(1, KeyRW|KeyDelete)).verbatim()

func cmdZrem(c *Call) {
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeZset)
	if !ok {
		return
	}
	s := value.ReadZset(rec, found)
	if !anyOf(c, c.Args[2:], func(m []byte) bool { _, has := s.Score(m); return has }) {
		c.Int(0)
		return
	}
	s = c.editZset(key, rec, true)
	n := int64(0)
	for _, m := range c.Args[2:] {
		if s.Delete(m) {
			n++
		}
		c.did(2 * stepsFor(len(m)))
	}
	c.Notify(NotifyZset, "zrem", key)
	c.save(key, s.Stored())
	c.Int(n)
}

var _ = command("zcard", 2, ReadOnly|Fast|CatSortedSet, cmdZcard, KeyAt(1, KeyRO))

func cmdZcard(c *Call) {
	if s, ok := c.readZset(c.Args[1]); ok {
		c.Int(int64(s.Len()))
	}
}

var _ = command("zscore", 3, ReadOnly|Fast|CatSortedSet, cmdZscore, KeyAt(1, KeyRO|KeyAccess))

func cmdZscore(c *Call) {
	if s, ok := c.readZset(c.Args[1]); ok {
		c.zscoreReply(&s, c.Args[2])
	}
}

func (c *Call) zscoreReply(s *value.Zset, member []byte) {
	if score, has := s.Score(member); has {
		c.Double(score)
	} else {
		c.Null()
	}
}

var _ = command("zmscore", -3, ReadOnly|Fast|CatSortedSet, cmdZmscore, KeyAt(1, KeyRO|KeyAccess))

func cmdZmscore(c *Call) {
	s, ok := c.readZset(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		c.zscoreReply(&s, m)
		c.did(stepsFor(len(m)))
	}
}

var _ = command("zrank", -3, ReadOnly|Fast|CatSortedSet, cmdZrank, KeyAt(1, KeyRO|KeyAccess))

func cmdZrank(c *Call) { c.zrank(false) }

var _ = command("zrevrank", -3, ReadOnly|Fast|CatSortedSet, cmdZrevrank, KeyAt(1, KeyRO|KeyAccess))

func cmdZrevrank(c *Call) { c.zrank(true) }

func (c *Call) zrank(reverse bool) {
	withScore := len(c.Args) == 4
	if len(c.Args) > 4 || withScore && !c.ArgIs(3, "withscore") {
		c.Err(ErrSyntax)
		return
	}
	s, ok := c.readZset(c.Args[1])
	if !ok {
		return
	}
	spot := s.Find(c.Args[2])
	if !spot.Found {
		if withScore {
			c.NullArray()
		} else {
			c.Null()
		}
		return
	}
	rank := s.RankAt(spot, c.Args[2])
	if reverse {
		rank = s.Len() - 1 - rank
	}
	if withScore {
		c.Array(2)
	}
	c.Int(int64(rank))
	if withScore {
		c.Double(spot.Score)
	}
}

var _ = command("zpopmin", -2, Write|Fast|CatSortedSet, cmdZpopmin, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdZpopmin(c *Call) { c.zpop(false) }

var _ = command("zpopmax", -2, Write|Fast|CatSortedSet, cmdZpopmax, KeyAt(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdZpopmax(c *Call) { c.zpop(true) }

func (c *Call) zpop(fromMax bool) {
	if len(c.Args) > 3 {
		c.Err(ErrSyntax)
		return
	}
	count, counted := int64(1), len(c.Args) == 3
	if counted {
		var ok bool
		if count, ok = c.argPositive(2); !ok {
			return
		}
	}
	key := c.Args[1]
	rec, found, ok := c.Find(key, value.TypeZset)
	if !ok {
		return
	}
	if !found || count == 0 {
		c.Array(0)
		return
	}
	c.zpopReply(key, rec, fromMax, count, counted && c.Proto() == 3)
}

// zpopReply removes up to count members from one end and replies with them. If
// nested is set, each pair is an array.
func (c *Call) zpopReply(key []byte, rec record, fromMax bool, count int64, nested bool) {
	s := value.ReadZset(rec, true)
	n := int(min(count, int64(s.Len())))
	if nested {
		c.Array(n)
	} else {
		c.Array(2 * n)
	}
	c.zpopPairs(key, rec, fromMax, n, nested)
}

// zpopPairs does so within an array that has been announced. n is no more than
// there are.
func (c *Call) zpopPairs(key []byte, rec record, fromMax bool, n int, nested bool) {
	reply := func(member value.Element, score float64) {
		if nested {
			c.Array(2)
		}
		c.element(member)
		c.Double(score)
	}
	if fromMax {
		c.Notify(NotifyZset, "zpopmax", key)
	} else {
		c.Notify(NotifyZset, "zpopmin", key)
	}
	for n > 0 {
		popped, steps := changeSize(rec, n)
		s, from := c.editZset(key, rec, true), 0
		if fromMax {
			from = s.Len() - popped
		}
		s.Walk(from, popped, fromMax, true, reply)
		s.DeleteRange(from, popped)
		c.save(key, s.Stored())
		didServing(c, steps)
		if n -= popped; n > 0 {
			rec, _ = c.find(key)
		}
	}
}

var _ = command("zmpop", -4, Write|CatSortedSet, cmdZmpop, keysCounted(1, KeyRW|KeyAccess|KeyDelete)).verbatim()

func cmdZmpop(c *Call) {
	keys, fromMax, count, ok := c.argZmpop(1)
	if ok && !c.zmpop(keys, fromMax, count) {
		c.NullArray()
	}
}

// argZmpop reads the arguments that ZMPOP and BZMPOP have in common, from
// argument i on.
func (c *Call) argZmpop(i int) (keys [][]byte, fromMax bool, count int64, ok bool) {
	keys, i, ok = c.argKeys(i)
	if !ok {
		return nil, false, 0, false
	}
	if i >= len(c.Args) {
		c.Err(ErrSyntax)
		return nil, false, 0, false
	}
	fromMax = c.ArgIs(i, "max")
	if !fromMax && !c.ArgIs(i, "min") {
		c.Err(ErrSyntax)
		return nil, false, 0, false
	}
	count, ok = c.argPopCount(i + 1)
	return keys, fromMax, count, ok
}

// zmpop pops from the first key that holds a sorted set. It returns false,
// without a reply, if none does.
func (c *Call) zmpop(keys [][]byte, fromMax bool, count int64) bool {
	for _, key := range keys {
		c.did(1)
		rec, found, ok := c.Find(key, value.TypeZset)
		if !ok {
			return true
		}
		if found {
			c.Array(2)
			c.Bulk(key)
			c.zpopReply(key, rec, fromMax, count, true)
			return true
		}
	}
	return false
}

var _ = command("zrandmember", -2, ReadOnly|CatSortedSet, cmdZrandmember, KeyAt(1, KeyRO|KeyAccess))

func cmdZrandmember(c *Call) {
	o, ok := c.parseRand("withscores")
	if !ok {
		return
	}
	s, ok := c.readZset(c.Args[1])
	if !ok {
		return
	}
	// A score travels in the bits of a number.
	pair := func(f func(a, b value.Element)) func(value.Element, float64) {
		return func(m value.Element, score float64) { f(m, value.Element{Num: int64(math.Float64bits(score))}) }
	}
	pick := func(r value.Rand, f func(a, b value.Element)) {
		s.Walk(int(r.Uint64N(uint64(s.Len()))), 1, false, o.values, pair(f))
	}
	if o.repeats && o.count > 16 && s.IsPacked() { // decoding all members once is cheaper than so many seeks
		all := s.View().From(0)
		pick = func(r value.Rand, f func(a, b value.Element)) {
			m := all[r.Uint64N(uint64(len(all)))]
			pair(f)(value.Element{Str: m.Bytes()}, m.Score)
		}
	}
	pickSome := func(r value.Rand, n int, f func(a, b value.Element)) { s.Sample(r, n, pair(f)) }
	c.randReply(o, s.Len(), pick, pickSome, func(e value.Element) { c.Double(math.Float64frombits(uint64(e.Num))) })
}

var _ = command("zscan", -3, ReadOnly|CatSortedSet, cmdZscan, KeyAt(1, KeyRO|KeyAccess)).priced(scanPrice)

func cmdZscan(c *Call) {
	cursor, ok := c.argCursor(2)
	if !ok {
		return
	}
	s, ok := c.readZset(c.Args[1])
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
	if s.IsPacked() && o.pattern == nil && !o.noValues && s.Len() < priceMin {
		c.Array(2)
		c.BulkString("0")
		c.Array(2 * s.Len())
		s.EachPacked(func(member, score value.Element) bool {
			c.element(member)
			c.element(score)
			return true
		})
		return
	}
	hits := make([]value.ZsetEntry, 0, min(s.Len(), o.count, 1024))
	matcher := newGlobFilter(c, o.pattern)
	next := s.Scan(cursor, o.count, func(m value.ZsetEntry) bool {
		if matcher.keepsElement(m.Member) {
			hits = append(hits, m)
		}
		return true
	})
	if matcher.stopped {
		return
	}
	c.Array(2)
	text := strconv.AppendUint(make([]byte, 0, 32), next, 10)
	c.Bulk(text)
	if o.noValues {
		c.Array(len(hits))
	} else {
		c.Array(2 * len(hits))
	}
	for i := range hits {
		if c.element(hits[i].Member); !o.noValues {
			c.Bulk(s.AppendScanned(text[:0], hits[i].Score))
		}
		c.did(2)
	}
}
