package core

import (
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Unions, intersections and differences of sorted sets. Members of plain sets
// have the score 1.

// zsource is one input: a sorted set or a set.
type zsource struct {
	zset   value.Zset
	set    value.Set
	isSet  bool
	weight float64
	counts bool // each member has the score 1
	steps  int  // for walking through it once
}

func (s *zsource) len() int {
	if s.isSet {
		return s.set.Len()
	}
	return s.zset.Len()
}

// each calls f for each member with its weighted score, until f returns false.
func (s *zsource) each(f func(value.Scored) bool) {
	if s.isSet {
		var text [20]byte
		s.set.Each(func(m value.Element) bool {
			if m.IsInt {
				m.Str = m.Append(text[:0])
			}
			return f(value.Scored{Score: s.weigh(1), Member: string(m.Str)})
		})
		return
	}
	for view, rank, n := s.zset.View(), 0, s.zset.Len(); rank < n; {
		run := view.From(rank)
		for _, m := range run {
			if m.Score = s.weigh(m.Score); !f(m) {
				return
			}
		}
		rank += len(run)
	}
}

// find returns the weighted score of a member. A score that is not a number
// counts as 0 only in the source whose members are walked, as in Redis.
func (s *zsource) find(member []byte) (float64, bool) {
	if s.isSet {
		var buf []byte
		return s.weight, s.set.Has(value.Element{Str: member}, &buf)
	}
	score, has := s.zset.Score(member)
	if s.counts {
		score = 1
	}
	return float64(s.weight * score), has
}

func (s *zsource) weigh(score float64) float64 {
	if s.counts {
		score = 1
	}
	w := float64(s.weight * score)
	if math.IsNaN(w) {
		return 0
	}
	return w
}

// aggregate combines the scores of one member in two sets.
type aggregate uint8

const (
	aggregateSum aggregate = iota
	aggregateMin
	aggregateMax
)

func (a aggregate) of(x, y float64) float64 {
	switch a {
	case aggregateMin:
		if y < x { // of 0 and -0 the first stays
			return y
		}
		return x
	case aggregateMax:
		if y > x {
			return y
		}
		return x
	}
	if sum := x + y; !math.IsNaN(sum) { // inf and -inf
		return sum
	}
	return 0
}

// zopOptions are the options of these commands.
type zopOptions struct {
	sources    []zsource
	aggregate  aggregate
	withScores bool
	size       resultSize // of a result that is stored
}

// parseZop reads the number of keys at argument i, the keys and the options.
func (c *Call) parseZop(i int, diff, store bool) (o zopOptions, ok bool) {
	n, ok := c.ArgInt(i)
	if !ok {
		return o, false
	}
	if n < 1 {
		c.Err(Error("ERR at least 1 input key is needed for '" + c.Command().Name + "' command"))
		return o, false
	}
	if n > int64(len(c.Args)-i-1) {
		c.Err(ErrSyntax)
		return o, false
	}
	keys := c.Args[i+1 : i+1+int(n)]
	o.sources = make([]zsource, len(keys))
	for j, key := range keys {
		if !c.readSource(&o.sources[j], key) {
			return o, false
		}
	}
	return o, c.parseZopOptions(&o, i+1+int(n), diff, store)
}

func (c *Call) readSource(s *zsource, key []byte) bool {
	s.weight = 1
	rec, found := c.find(key)
	switch {
	case !found:
		s.zset = value.ReadZset(rec, false)
	case value.TypeOf(rec) == value.TypeZset:
		s.zset = value.ReadZset(rec, true)
	case value.TypeOf(rec) == value.TypeSet:
		s.set, s.isSet = c.setOf(key, rec), true
	default:
		c.Err(ErrWrongType)
		return false
	}
	s.steps = stepsToWalk(c, key)
	c.did(1)
	return true
}

func (c *Call) parseZopOptions(o *zopOptions, i int, diff, store bool) bool {
	count := false
	for i < len(c.Args) {
		left := len(c.Args) - i
		switch {
		case !diff && left > len(o.sources) && c.ArgIs(i, "weights"):
			i++
			for j := range o.sources {
				w, isFloat := value.ParseFloat(c.Args[i])
				if !isFloat {
					c.Err("ERR weight value is not a float")
					return false
				}
				o.sources[j].weight = w
				i++
			}
		case !diff && left >= 2 && c.ArgIs(i, "aggregate"):
			count = c.ArgIs(i+1, "count") && c.Level() >= 2
			switch {
			case count || c.ArgIs(i+1, "sum"):
				o.aggregate = aggregateSum
			case c.ArgIs(i+1, "min"):
				o.aggregate = aggregateMin
			case c.ArgIs(i+1, "max"):
				o.aggregate = aggregateMax
			default:
				c.Err(ErrSyntax)
				return false
			}
			i += 2
		case !store && c.ArgIs(i, "withscores"):
			o.withScores = true
			i++
		default:
			c.Err(ErrSyntax)
			return false
		}
	}
	for j := range o.sources {
		o.sources[j].counts = count
	}
	return true
}

// zsetOp is an operation on sorted sets.
type zsetOp struct {
	members func(*Call, *zopOptions) []value.Scored // of the result, in any order
	price   func(before, steps, i, n int) int       // as in setOp
}

var (
	zunion = zsetOp{zunionMembers, func(before, steps, _, _ int) int { return before + steps }}
	zinter = zsetOp{zinterMembers, interSets.price}
	zdiff  = zsetOp{zdiffMembers, diffSets.price}
)

// affords states the price of the operation. If it returns false, the handler must return.
func (op zsetOp) affords(c *Call, sources []zsource) bool {
	stepsPerMember, price := 2, 0
	if isUnpriced(c) {
		stepsPerMember = 1
	}
	for i := range sources {
		price = op.price(price, sources[i].steps, i, len(sources))
	}
	return affords(c, stepsPerMember*price)
}

var _ = command("zunion", -3, ReadOnly|CatSortedSet, cmdZunion, keysCounted(1, KeyRO|KeyAccess)).walksKeys(2)

func cmdZunion(c *Call) { c.zop(zunion, false) }

var _ = command("zinter", -3, ReadOnly|CatSortedSet, cmdZinter, keysCounted(1, KeyRO|KeyAccess)).walksKeys(2)

func cmdZinter(c *Call) { c.zop(zinter, false) }

var _ = command("zdiff", -3, ReadOnly|CatSortedSet, cmdZdiff, keysCounted(1, KeyRO|KeyAccess)).walksKeys(2)

func cmdZdiff(c *Call) { c.zop(zdiff, true) }

var _ = command("zunionstore", -4, Write|DenyOOM|CatSortedSet, cmdZunionstore,
	KeyAt(1, KeyOW|KeyUpdate), keysCounted(2, KeyRO|KeyAccess)).walksKeys(2).verbatim().multiplies(nil)

func cmdZunionstore(c *Call) { c.zopStore(zunion, false, "zunionstore") }

var _ = command("zinterstore", -4, Write|DenyOOM|CatSortedSet, cmdZinterstore,
	KeyAt(1, KeyOW|KeyUpdate), keysCounted(2, KeyRO|KeyAccess)).walksKeys(2).verbatim().multiplies(nil)

func cmdZinterstore(c *Call) { c.zopStore(zinter, false, "zinterstore") }

var _ = command("zdiffstore", -4, Write|DenyOOM|CatSortedSet, cmdZdiffstore,
	KeyAt(1, KeyOW|KeyUpdate), keysCounted(2, KeyRO|KeyAccess)).walksKeys(2).verbatim().multiplies(nil)

func cmdZdiffstore(c *Call) { c.zopStore(zdiff, true, "zdiffstore") }

func (c *Call) zop(op zsetOp, diff bool) {
	o, ok := c.parseZop(1, diff, false)
	if !ok || !op.affords(c, o.sources) {
		return
	}
	members := op.members(c, &o)
	value.SortMembers(members, c.did)
	nested := o.withScores && c.Proto() == 3
	if o.withScores && !nested {
		c.Array(2 * len(members))
	} else {
		c.Array(len(members))
	}
	for _, m := range members {
		if nested {
			c.Array(2)
		}
		c.BulkString(m.Member)
		c.did(stepsFor(len(m.Member)))
		if o.withScores {
			c.Double(m.Score)
		}
	}
}

func (c *Call) zopStore(op zsetOp, diff bool, event string) {
	o, ok := c.parseZop(2, diff, true)
	if !ok || !op.affords(c, o.sources) {
		return
	}
	o.size = newResultSize(c)
	if members := op.members(c, &o); o.size.fits() {
		c.storeZset(c.Args[1], members, event, false)
	}
}

// bySize sorts the sources by size, the smallest first. Scores are added up in
// this order.
func (o *zopOptions) bySize() {
	slices.SortStableFunc(o.sources, func(a, b zsource) int { return a.len() - b.len() })
}

func zunionMembers(c *Call, o *zopOptions) []value.Scored {
	o.bySize()
	total := 0
	for i := range o.sources {
		total += o.sources[i].len()
	}
	union, did := c.work().ZsetUnion(total), c.did
	for i := 0; i < len(o.sources) && !o.size.refused; i++ {
		source := &o.sources[i]
		// A member of a big sorted set must not keep the other members of a packed source alive.
		clones := o.size.isPriced() && total > c.work().Config.Limits.ZsetMaxListpackEntries &&
			!source.isSet && source.zset.IsPacked()
		source.each(func(m value.Scored) bool {
			c.did(2 * stepsFor(len(m.Member)))
			member, isNew := union.Add(m, did)
			if !isNew {
				member.Score = o.aggregate.of(member.Score, m.Score)
				return true
			}
			if clones {
				member.Member = strings.Clone(m.Member)
			}
			return o.size.add(scoredBytes(len(m.Member)))
		})
	}
	return union.Members
}

// roomForFirst returns an empty slice for a result that is a part of the first source.
func (o *zopOptions) roomForFirst() []value.Scored {
	return make([]value.Scored, 0, min(o.sources[0].len(), 1024))
}

func zinterMembers(c *Call, o *zopOptions) []value.Scored {
	o.bySize()
	members := o.roomForFirst()
	o.sources[0].each(func(m value.Scored) bool {
		c.did(stepsFor(len(m.Member)))
		for i := range o.sources[1:] {
			c.did(stepsFor(len(m.Member)))
			other, has := o.sources[1+i].find(m.Bytes())
			if !has {
				return true
			}
			m.Score = o.aggregate.of(m.Score, other)
		}
		members = append(members, m)
		return o.size.add(scoredBytes(len(m.Member)))
	})
	return members
}

func zdiffMembers(c *Call, o *zopOptions) []value.Scored {
	members := o.roomForFirst()
	o.sources[0].each(func(m value.Scored) bool {
		c.did(stepsFor(len(m.Member)))
		for i := range o.sources[1:] {
			c.did(stepsFor(len(m.Member)))
			if _, has := o.sources[1+i].find(m.Bytes()); has {
				return true
			}
		}
		members = append(members, m)
		return o.size.add(scoredBytes(len(m.Member)))
	})
	return members
}

var _ = command("zintercard", -3, ReadOnly|CatSortedSet, cmdZintercard, keysCounted(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdZintercard(c *Call) {
	n, ok := c.ArgInt(1)
	if !ok {
		return
	}
	if n < 1 {
		c.Err("ERR at least 1 input key is needed for 'zintercard' command")
		return
	}
	if n > int64(len(c.Args)-2) {
		c.Err(ErrSyntax)
		return
	}
	o := zopOptions{sources: make([]zsource, n)}
	for i := range o.sources { // Redis looks at the keys before the options
		if !c.readSource(&o.sources[i], c.Args[2+i]) {
			return
		}
	}
	_, limit, ok := c.parseCard(false)
	if !ok || !zinter.affords(c, o.sources) {
		return
	}
	o.bySize()
	n = 0
	o.sources[0].each(func(m value.Scored) bool {
		c.did(stepsFor(len(m.Member)))
		for i := range o.sources[1:] {
			c.did(stepsFor(len(m.Member)))
			if _, has := o.sources[1+i].find(m.Bytes()); !has {
				return true
			}
		}
		n++
		return n != limit
	})
	c.Int(n)
}
