package zsets

import (
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Unions, intersections and differences of sorted sets. Members of plain sets
// have the score 1.

// zsource is one input of ZUNION, ZINTER, ZDIFF or their variants: a sorted set or a plain set.
type zsource struct {
	zset   value.Zset
	set    value.Set
	isSet  bool
	weight float64
	counts bool // counts is true for AGGREGATE COUNT, which treats every score as 1.
	steps  int  // steps is the work of iterating over the input once.
	// isFrozen is true if the input cannot change while its members are in use, so that they need no copies.
	isFrozen bool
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
		// The members of a plain set have the score 1.
		var text [20]byte
		s.set.Each(func(m value.Element) bool {
			if m.IsInt {
				return f(value.Scored{Score: s.weigh(1), Member: string(m.Append(text[:0]))})
			}
			if s.isFrozen {
				return f(value.Scored{Score: s.weigh(1), Member: frozenString(m.Str)})
			}
			return f(value.Scored{Score: s.weigh(1), Member: string(m.Str)})
		})
		return
	}

	for view, rank, n := s.zset.View(), 0, s.zset.Len(); rank < n; {
		run := view.From(rank)
		for _, m := range run {
			m.Score = s.weigh(m.Score)
			if !f(m) {
				return
			}
		}
		rank += len(run)
	}
}

// find returns the weighted score of member, and whether the input contains the member. The score may be NaN: as in
// Redis, NaN is replaced by 0 only for the input that is iterated over.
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

// aggregate is the AGGREGATE option, which selects how a member's scores from several inputs are combined.
type aggregate uint8

const (
	aggregateSum aggregate = iota
	aggregateMin
	aggregateMax
)

func (a aggregate) of(x, y float64) float64 {
	switch a {
	case aggregateMin:
		if y < x { // Unlike the built-in min, this keeps the first of 0 and -0.
			return y
		}
		return x
	case aggregateMax:
		if y > x {
			return y
		}
		return x
	}
	if sum := x + y; !math.IsNaN(sum) { // The sum of inf and -inf counts as 0.
		return sum
	}
	return 0
}

// zopOptions holds the inputs and options of ZUNION, ZINTER, ZDIFF and their variants.
type zopOptions struct {
	sources    []zsource
	aggregate  aggregate
	withScores bool
	size       elements.ResultSize // size tracks the result's memory for the STORE variants.
}

// parseZop reads the number of keys at argument i, the keys and the options.
func parseZop(c *core.Call, i int, diff, store bool) (o zopOptions, ok bool) {
	n, ok := c.ArgInt(i)
	if !ok {
		return o, false
	}
	if n < 1 {
		c.Err(core.Error("ERR at least 1 input key is needed for '" + c.Command().Name + "' command"))
		return o, false
	}
	if n > int64(len(c.Args)-i-1) {
		c.Err(core.ErrSyntax)
		return o, false
	}
	keys := c.Args[i+1 : i+1+int(n)]
	o.sources = make([]zsource, len(keys))
	for j, key := range keys {
		if !readSource(c, &o.sources[j], key) {
			return o, false
		}
	}
	return o, parseZopOptions(c, &o, i+1+int(n), diff, store)
}

func readSource(c *core.Call, s *zsource, key []byte) bool {
	s.weight = 1
	s.isFrozen = elements.ReadsFrozenView(c)
	rec, found := c.Lookup(key)
	switch {
	case !found:
		s.zset = value.ReadZset(rec, false)
	case value.TypeOf(rec) == value.TypeZset:
		s.zset = value.ReadZset(rec, true)
	case value.TypeOf(rec) == value.TypeSet:
		s.set, s.isSet = c.SetOf(key, rec), true
	default:
		c.Err(core.ErrWrongType)
		return false
	}
	s.steps = elements.StepsToWalk(c, key)
	c.CountSteps(1)
	return true
}

// parseZopOptions parses WEIGHTS, AGGREGATE and WITHSCORES from argument i on. ZDIFF (diff) accepts neither WEIGHTS nor
// AGGREGATE, and the STORE variants do not accept WITHSCORES. If it returns false, it has replied with an error.
func parseZopOptions(c *core.Call, o *zopOptions, i int, diff, store bool) bool {
	count := false
	for i < len(c.Args) {
		left := len(c.Args) - i
		c.CountSteps(1)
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
				c.CountSteps(1)
				i++
			}
		case !diff && left >= 2 && c.ArgIs(i, "aggregate"):
			// AGGREGATE COUNT is a sum in which every score counts as 1.
			count = c.ArgIs(i+1, "count") && c.Level() >= feature.AggregateCount
			switch {
			case count || c.ArgIs(i+1, "sum"):
				o.aggregate = aggregateSum
			case c.ArgIs(i+1, "min"):
				o.aggregate = aggregateMin
			case c.ArgIs(i+1, "max"):
				o.aggregate = aggregateMax
			default:
				c.Err(core.ErrSyntax)
				return false
			}
			i += 2
		case !store && c.ArgIs(i, "withscores"):
			o.withScores = true
			i++
		default:
			c.Err(core.ErrSyntax)
			return false
		}
	}

	for j := range o.sources {
		o.sources[j].counts = count
	}
	return true
}

// zsetOp implements the union, intersection or difference of sorted sets.
type zsetOp struct {
	kind elements.SetOperation
	// price adds input i to the estimated work (see elements.SetOperation.Price).
	price func(before, steps, i, n int) int
}

var (
	zunion = zsetOp{elements.Union, func(before, steps, _, _ int) int { return before + steps }}
	zinter = zsetOp{elements.Intersection, elements.Intersection.Price}
	zdiff  = zsetOp{elements.Difference, elements.Difference.Price}
)

// affords reports whether the command's work budget allows the operation on sources. If not, the handler must return.
func (op zsetOp) affords(c *core.Call, sources []zsource) bool {
	stepsPerMember, price := 2, 0
	if c.IsUnpriced() {
		stepsPerMember = 1
	}
	for i := range sources {
		price = op.price(price, sources[i].steps, i, len(sources))
	}
	return c.Affords(stepsPerMember * price)
}

var _ = core.Register("zunion", -3, core.ReadOnly|core.CatSortedSet, cmdZunion,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(2)

func cmdZunion(c *core.Call) { zop(c, zunion, false) }

var _ = core.Register("zinter", -3, core.ReadOnly|core.CatSortedSet, cmdZinter,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(2)

func cmdZinter(c *core.Call) { zop(c, zinter, false) }

var _ = core.Register("zdiff", -3, core.ReadOnly|core.CatSortedSet, cmdZdiff,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(2)

func cmdZdiff(c *core.Call) { zop(c, zdiff, true) }

var _ = core.Register("zunionstore", -4, core.Write|core.DenyOOM|core.CatSortedSet, cmdZunionstore,
	core.KeyAt(1, core.KeyOW|core.KeyUpdate), core.KeysCounted(2, core.KeyRO|core.KeyAccess)).WalksKeys(2).
	Verbatim().Multiplies(nil)

func cmdZunionstore(c *core.Call) { zopStore(c, zunion, false, "zunionstore") }

var _ = core.Register("zinterstore", -4, core.Write|core.DenyOOM|core.CatSortedSet, cmdZinterstore,
	core.KeyAt(1, core.KeyOW|core.KeyUpdate), core.KeysCounted(2, core.KeyRO|core.KeyAccess)).WalksKeys(2).
	Verbatim().Multiplies(nil)

func cmdZinterstore(c *core.Call) { zopStore(c, zinter, false, "zinterstore") }

var _ = core.Register("zdiffstore", -4, core.Write|core.DenyOOM|core.CatSortedSet, cmdZdiffstore,
	core.KeyAt(1, core.KeyOW|core.KeyUpdate), core.KeysCounted(2, core.KeyRO|core.KeyAccess)).WalksKeys(2).
	Verbatim().Multiplies(nil)

func cmdZdiffstore(c *core.Call) { zopStore(c, zdiff, true, "zdiffstore") }

// zop runs ZUNION, ZINTER or ZDIFF. A result that is too large for the free memory is sent in several passes. A union
// of many inputs is excepted, because every pass looks up each member in all other inputs.
func zop(c *core.Call, op zsetOp, diff bool) {
	o, ok := parseZop(c, 1, diff, false)
	if !ok || !op.affords(c, o.sources) {
		return
	}
	if countMax, bytes := op.estimate(o.sources); elements.ExceedsRoom(c, bytes) &&
		(op.kind != elements.Union || len(o.sources) <= probedSourcesMax) {
		op.replyInPasses(c, &o, countMax)
		return
	}

	members := op.members(c, &o)
	value.SortMembers(members, c.CountSteps)
	nested := o.beginReply(c, len(members))
	for _, m := range members {
		o.replyMember(c, m.Member, m.Score, nested)
	}
}

// beginReply writes the array header for a reply with n members. It reports whether each member must be sent in a
// nested array with its score.
func (o *zopOptions) beginReply(c *core.Call, n int) (nested bool) {
	if nested = o.withScores && c.Proto() == 3; o.withScores && !nested {
		n *= 2
	}
	c.Array(n)
	return nested
}

func (o *zopOptions) replyMember(c *core.Call, member string, score float64, nested bool) {
	if nested {
		c.Array(2)
	}
	c.BulkString(member)
	c.CountSteps(core.StepsFor(len(member)))
	if o.withScores {
		c.Double(score)
	}
}

func zopStore(c *core.Call, op zsetOp, diff bool, event string) {
	o, ok := parseZop(c, 2, diff, true)
	if !ok || !checkLastingMembers(c, o.sources) || !op.affords(c, o.sources) {
		return
	}
	o.size = elements.NewResultSize(c)
	members := op.members(c, &o)
	if o.size.Fits() {
		Store(c, c.Args[1], members, event, false)
	}
}

// checkLastingMembers refuses a source set with expiring members, as Redis does, because the members of a stored sorted
// set would never expire. If it returns false, it has replied with an error.
func checkLastingMembers(c *core.Call, sources []zsource) bool {
	if c.Level() < feature.SortedStoresRefuseTTLs || c.IsFromPrimary() {
		return true
	}
	for i := range sources {
		if sources[i].isSet && sources[i].set.HasDeadlines() {
			c.Err("ERR operation not supported on a set with member expirations")
			return false
		}
	}
	return true
}

// sortBySize sorts the sources by size, the smallest first. Scores are added up in
// this order.
func (o *zopOptions) sortBySize(c *core.Call) {
	slices.SortStableFunc(o.sources, func(a, b zsource) int {
		c.CountSteps(1)
		return a.len() - b.len()
	})
}

// zunionMembers returns the members of the union of o.sources, with their aggregated scores. If the union does not fit
// in memory, the result is incomplete, and o.size says so.
func zunionMembers(c *core.Call, o *zopOptions) []value.Scored {
	o.sortBySize(c)
	total := 0
	for i := range o.sources {
		total += o.sources[i].len()
	}

	union := c.Workspace().ZsetUnion(total)
	countSteps := c.CountSteps
	lookups := c.NewTally()
	for i := 0; i < len(o.sources) && !o.size.Refused; i++ {
		source := &o.sources[i]
		c.CountSteps(1)
		// The members of a listpack (packed) source share one allocation. A stored result that is too large for a
		// listpack would refer to that allocation and keep all of it alive, so such a result gets copies of the
		// members. IsPriced is true only if the command stores its result.
		isPackedZset := !source.isSet && source.zset.IsPacked()
		mayBeUnpacked := total > c.Workspace().Config.Limits.ZsetMaxListpackEntries
		copiesMembers := o.size.IsPriced() && mayBeUnpacked && isPackedZset

		source.each(func(m value.Scored) bool {
			c.CountSteps(2 * core.StepsFor(len(m.Member)))
			// Once the union needs eviction, only its size is computed, and the command runs again after the eviction.
			if o.size.OnlyMeasures {
				return o.measureInUnion(i, m, &lookups)
			}

			member, isNew := union.Add(m, countSteps)
			if !isNew {
				member.Score = o.aggregate.of(member.Score, m.Score)
				return true
			}
			if copiesMembers {
				member.Member = strings.Clone(m.Member)
			}
			return o.size.Add(ScoredBytes(len(m.Member)))
		})
	}
	return union.Members
}

// measureInUnion adds the size of m, a member of source i, to the size of the union, unless an earlier source also has
// the member. It reports whether the handler may continue. To avoid allocating, it finds duplicates by lookups in the
// earlier sources. It charges that work to the given Tally, because the cost that a union pays in advance does not
// include the lookups.
func (o *zopOptions) measureInUnion(i int, m value.Scored, lookups *core.Tally) bool {
	for j := range i {
		if !lookups.Add(core.StepsFor(len(m.Member))) {
			o.size.Refused = true
			return false
		}
		if _, has := o.sources[j].find(m.Bytes()); has {
			return true
		}
	}
	return o.size.Add(ScoredBytes(len(m.Member)))
}

// members returns the members of the result, in any order.
func (op zsetOp) members(c *core.Call, o *zopOptions) []value.Scored {
	if op.kind == elements.Union { // A hash table is faster than the lookups of eachInUnion.
		return zunionMembers(c, o)
	}
	countMax, _ := op.estimate(o.sources)
	members := make([]value.Scored, 0, min(countMax, 1024))
	op.each(c, o, func(m value.Scored) bool {
		if !o.size.OnlyMeasures {
			members = append(members, m)
		}
		return o.size.Add(ScoredBytes(len(m.Member)))
	})
	return members
}

// each visits the members of the result, in any order, until f returns false.
func (op zsetOp) each(c *core.Call, o *zopOptions, f func(value.Scored) bool) {
	switch op.kind {
	case elements.Union:
		eachInUnion(c, o, f)
	case elements.Intersection:
		eachInIntersection(c, o, f)
	default:
		eachInDifference(c, o, f)
	}
}

// eachInIntersection calls f for each member that all of o.sources have, with its aggregated score, until f returns
// false. It scans the smallest source, and looks up each member in the others.
func eachInIntersection(c *core.Call, o *zopOptions, f func(value.Scored) bool) {
	o.sortBySize(c)
	o.sources[0].each(func(m value.Scored) bool {
		c.CountSteps(core.StepsFor(len(m.Member)))
		for i := range o.sources[1:] {
			c.CountSteps(core.StepsFor(len(m.Member)))
			other, has := o.sources[1+i].find(m.Bytes())
			if !has {
				return true
			}
			m.Score = o.aggregate.of(m.Score, other)
		}
		return f(m)
	})
}

func eachInDifference(c *core.Call, o *zopOptions, f func(value.Scored) bool) {
	o.sources[0].each(func(m value.Scored) bool {
		c.CountSteps(core.StepsFor(len(m.Member)))
		for i := range o.sources[1:] {
			c.CountSteps(core.StepsFor(len(m.Member)))
			if _, has := o.sources[1+i].find(m.Bytes()); has {
				return true
			}
		}
		return f(m)
	})
}

var _ = core.Register("zintercard", -3, core.ReadOnly|core.CatSortedSet, cmdZintercard,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(1)

func cmdZintercard(c *core.Call) {
	keyCount, ok := c.ArgInt(1)
	if !ok {
		return
	}
	if keyCount < 1 {
		c.Err("ERR at least 1 input key is needed for 'zintercard' command")
		return
	}
	if keyCount > int64(len(c.Args)-2) {
		c.Err(core.ErrSyntax)
		return
	}

	o := zopOptions{sources: make([]zsource, keyCount)}
	for i := range o.sources { // Redis looks at the keys before the options
		if !readSource(c, &o.sources[i], c.Args[2+i]) {
			return
		}
	}
	const acceptsApprox = false
	_, limit, ok := elements.ArgCardinality(c, acceptsApprox)
	if !ok {
		return
	}

	// A count with a small LIMIT usually ends early, so it charges its work as it goes, and not its worst case first.
	chargesAsItGoes := elements.MayStopEarly(c, limit)
	if !chargesAsItGoes && !zinter.affords(c, o.sources) {
		return
	}
	o.sortBySize(c)
	if count, ok := countCommonMembers(c, o.sources, limit, chargesAsItGoes); ok {
		c.Int(count)
	}
}

// countCommonMembers counts the members of the first source that all other sources have too, up to limit. A limit of 0
// means no limit. If chargesAsItGoes is true, the count may exceed the budget of the event loop. ok is then false, and
// the handler must return without a reply, because the command runs again in the background.
func countCommonMembers(c *core.Call, sources []zsource, limit int64, chargesAsItGoes bool) (count int64, ok bool) {
	work := c.NewTally()
	others := sources[1:]
	sources[0].each(func(m value.Scored) bool {
		stepsPerSource := core.StepsFor(len(m.Member))
		if chargesAsItGoes && !work.Add(core.StepsTimes(stepsPerSource, len(sources))) {
			return false
		}
		c.CountSteps(stepsPerSource)
		for i := range others {
			c.CountSteps(stepsPerSource)
			if _, has := others[i].find(m.Bytes()); !has {
				return true
			}
		}
		count++
		return count != limit
	})
	return count, !work.Stopped
}
