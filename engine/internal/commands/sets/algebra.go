package sets

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Intersections, unions and differences of sets. inherit.go gives a stored result its expiry times.

var _ = core.Register("sinter", -2, core.ReadOnly|core.CatSet, cmdSinter, core.KeysFrom(1, core.KeyRO|core.KeyAccess)).
	WalksKeys(1)

func cmdSinter(c *core.Call) { setOperation(c, elements.Intersection, c.Args[1:]) }

var _ = core.Register("sunion", -2, core.ReadOnly|core.CatSet, cmdSunion, core.KeysFrom(1, core.KeyRO|core.KeyAccess)).
	WalksKeys(1)

func cmdSunion(c *core.Call) { setOperation(c, elements.Union, c.Args[1:]) }

var _ = core.Register("sdiff", -2, core.ReadOnly|core.CatSet, cmdSdiff, core.KeysFrom(1, core.KeyRO|core.KeyAccess)).
	WalksKeys(1)

func cmdSdiff(c *core.Call) { setOperation(c, elements.Difference, c.Args[1:]) }

var _ = core.Register("sinterstore", -3, core.Write|core.DenyOOM|core.CatSet, cmdSinterstore,
	core.KeyAt(1, core.KeyRW|core.KeyUpdate), core.KeysFrom(2, core.KeyRO|core.KeyAccess)).WalksKeys(1).
	Verbatim().Multiplies(nil)

func cmdSinterstore(c *core.Call) { setStore(c, elements.Intersection, "sinterstore") }

var _ = core.Register("sunionstore", -3, core.Write|core.DenyOOM|core.CatSet, cmdSunionstore,
	core.KeyAt(1, core.KeyOW|core.KeyUpdate), core.KeysFrom(2, core.KeyRO|core.KeyAccess)).WalksKeys(1).
	Verbatim().Multiplies(nil)

func cmdSunionstore(c *core.Call) { setStore(c, elements.Union, "sunionstore") }

var _ = core.Register("sdiffstore", -3, core.Write|core.DenyOOM|core.CatSet, cmdSdiffstore,
	core.KeyAt(1, core.KeyOW|core.KeyUpdate), core.KeysFrom(2, core.KeyRO|core.KeyAccess)).WalksKeys(1).
	Verbatim().Multiplies(nil)

func cmdSdiffstore(c *core.Call) { setStore(c, elements.Difference, "sdiffstore") }

// eachInResult calls f once for each member of the intersection, union or difference of sets, until f returns false.
// It may reorder the slice sets.
func eachInResult(op elements.SetOperation, c *core.Call, sets []value.Set, f func(value.Element) bool) {
	switch op {
	case elements.Intersection:
		slices.SortStableFunc(sets, func(a, b value.Set) int { return a.Len() - b.Len() })
		sets[0].EachIn(sets[1:], true, c.CountSteps, f)
	case elements.Union:
		for i := range sets {
			if !sets[i].EachIn(sets[:i], false, c.CountSteps, f) {
				return
			}
		}
	default:
		sets[0].EachIn(sets[1:], false, c.CountSteps, f)
	}
}

// indexedSetsMax is the number of input sets of one operation that may build a temporary lookup index. The limit
// bounds memory, since a command may name the same key many times.
const indexedSetsMax = 64

// lookUpSets returns the input sets of op and the estimated work. If ok is false, it has replied with an error.
func lookUpSets(c *core.Call, op elements.SetOperation, keys [][]byte) (sets []value.Set, price int, ok bool) {
	sets = make([]value.Set, len(keys))
	for i, key := range keys {
		if sets[i], ok = c.ReadSet(key); !ok {
			return nil, 0, false
		}
		if i >= indexedSetsMax {
			sets[i].LimitMemory()
		}
		price = op.Price(price, elements.StepsToWalk(c, key), i, len(keys))
		c.CountSteps(1)
	}
	return sets, price, true
}

func setOperation(c *core.Call, op elements.SetOperation, keys [][]byte) {
	sets, price, ok := lookUpSets(c, op, keys)
	if !ok || !c.Affords(price) {
		return
	}

	// The reply begins with the number of members, so they are collected first. If they do not fit into memory, this
	// pass only counts them, and a second pass sends them.
	const memberBytes, checkPeriod = 512, 1024 // The size includes the garbage of the growing slice, in both runs.
	all, n := c.Workspace().Elements(), 0
	eachInResult(op, c, sets, func(m value.Element) bool {
		n++
		// Once a member has been left out, n stays ahead of len(all), and no further member is collected.
		if n == len(all)+1 && (n%checkPeriod != 0 || !elements.ExceedsRoom(c, n*memberBytes)) {
			all = value.Collect(all, &m)
		}
		return true
	})

	c.Set(n)
	if n > len(all) {
		eachInResult(op, c, sets, func(m value.Element) bool {
			c.ReplyElement(m)
			return true
		})
		return
	}

	for _, m := range all {
		c.ReplyElement(m)
		c.CountSteps(1)
	}
	c.Workspace().KeepElements(all)
}

// setStore runs SINTERSTORE, SUNIONSTORE or SDIFFSTORE. It stores the result of op at argument 1, sends the keyspace
// event, and replies with the number of members.
func setStore(c *core.Call, op elements.SetOperation, event string) {
	key, sourceKeys := c.Args[1], c.Args[2:]
	sets, price, ok := lookUpSets(c, op, sourceKeys)
	if !ok {
		return
	}
	deadlines := newInheritance(c, op, sets)
	if !c.Affords(price + deadlines.price(sourceKeys)) {
		return
	}

	result := c.Workspace().Set(core.Record{}, false, nil) // Without a stored record, Set returns a new, empty set.
	const memberOverhead = 16
	size := elements.NewResultSize(c)
	eachInResult(op, c, sets, func(m value.Element) bool {
		deadline := deadlines.of(m)
		if !size.Add(m.Len() + memberOverhead + deadline.bytes()) {
			return false
		}
		// A result that needs eviction is only measured, so that its total size is known before any key is evicted.
		if !size.OnlyMeasures {
			result.AddNew(m)
			deadline.storeIn(&result)
		}
		return true
	})

	// Fits is always false after OnlyMeasures, so an incomplete result is never stored. The command has then replied
	// with -OOM, or runs again from the start after eviction.
	if !size.Fits() {
		return
	}
	n := result.Len()
	c.StoreResult(key, result.Stored(), core.NotifySet, event)
	c.Int(int64(n))
}

var _ = core.Register("sintercard", -3, core.ReadOnly|core.CatSet, cmdSintercard,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(1)

func cmdSintercard(c *core.Call) { setCard(c, elements.Intersection, false) }

var _ = core.Register("sunioncard", -3, core.ReadOnly|core.CatSet, cmdSunioncard,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(1).SinceLevel(feature.SetCardinalities)

func cmdSunioncard(c *core.Call) { setCard(c, elements.Union, true) }

var _ = core.Register("sdiffcard", -3, core.ReadOnly|core.CatSet, cmdSdiffcard,
	core.KeysCounted(1, core.KeyRO|core.KeyAccess)).WalksKeys(1).SinceLevel(feature.SetCardinalities)

func cmdSdiffcard(c *core.Call) { setCard(c, elements.Difference, false) }

// setCard replies with the cardinality of an intersection, union or difference. If approx is true, the option APPROX
// is accepted but ignored, because the exact count needs no extra memory.
func setCard(c *core.Call, op elements.SetOperation, approx bool) {
	keys, limit, ok := elements.ArgCardinality(c, approx)
	if !ok {
		return
	}
	sets, price, ok := lookUpSets(c, op, keys)
	if !ok {
		return
	}
	// A count with a small LIMIT usually ends early, so it begins on the event loop even if its worst case is too slow.
	if op == elements.Intersection && elements.MayStopEarly(c, limit) && price > c.ReadBudget() {
		tryCountCommon(c, sets, limit) // It replies, or moves a count that takes too long to the background.
		return
	}
	if !c.Affords(price) {
		return
	}
	n := int64(0)
	eachInResult(op, c, sets, func(value.Element) bool {
		n++
		return n != limit // A limit of 0 is never reached, and so means no limit.
	})
	c.Int(n)
}

// tryCountCommon replies with the number of members that all sets have, up to limit, unless the count exceeds the
// budget of the event loop. In that case there is no reply, and the command runs again in the background. The members
// are taken one by one, because Set.EachIn can stop only at a common member.
func tryCountCommon(c *core.Call, sets []value.Set, limit int64) {
	slices.SortStableFunc(sets, func(a, b value.Set) int { return a.Len() - b.Len() })
	var text []byte
	work, n := c.NewTally(), int64(0)
	sets[0].Each(func(m value.Element) bool {
		if !work.Add(core.StepsTimes(core.StepsFor(len(m.Str)), len(sets))) {
			return false
		}
		for i := range sets[1:] {
			if !sets[1+i].Has(m, &text) {
				return true
			}
		}
		n++
		return n != limit
	})
	if !work.Stopped {
		c.Int(n)
	}
}
