package sorting

import (
	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// sortInPasses runs SORT or SORT_RO for a collection that is too large to sort in the free memory. It reads the
// collection several times, and sorts and sends one part of the result in each pass.
func sortInPasses(c *core.Call, o *sortOptions, rec core.Record) {
	var names value.Texts
	var item elements.Ranked
	by, isValid := parseSortPattern(o.by), true
	// Without sorting, DESC reverses a list or a sorted set, but not a set.
	sorter := elements.PassSorter{Descending: o.desc && !(o.unsorted && value.TypeOf(rec) == value.TypeSet)}
	sorter.Input = func(visit func(*elements.Ranked)) {
		item.Number = 0
		eachElement(c, rec, func(e value.Element) bool {
			weight, found := e, true
			if o.by != nil && !o.unsorted {
				weight, found = byPattern(c, &by, c.Workspace().Text(&e), &names)
			}

			// Items are ordered by Number and then by Text. Value carries the element for the reply.
			switch item.Text, item.Value = e, e; {
			case o.unsorted:
				// Numbering the elements preserves the order of the collection.
				item.Number++
			case o.alpha && !found:
				item.Text = value.Element{}
			case o.alpha:
				item.Text = weight
				if weight.Str == nil { // Only a missing weight may sort before the empty string.
					item.Text.Str = []byte{}
				}
			case !found:
				item.Number = 0
			default:
				item.Number, isValid = sortNumber(weight)
			}

			c.CountSteps(core.StepsFor(len(e.Str) + len(weight.Str)))
			visit(&item)
			return isValid
		})
	}

	start, end := o.limits(sorter.Plan(c, value.Len(rec)))
	if !isValid {
		c.Err(errWeight)
		return
	}

	c.Array((end - start) * max(len(o.gets), 1))
	gets := o.parseGets(c)
	sorter.Each(start, end, func(item *elements.Ranked) {
		if item.Value.IsInt {
			item.Value = value.Element{Str: names.Copy(item.Value)}
		}
		if gets == nil {
			c.CountSteps(core.StepsFor(len(item.Value.Str)))
			c.Bulk(item.Value.Str)
		}
		for i := range gets {
			val, found := gets[i].get(c, item.Value, &names)
			replyValue(c, val, found)
		}
	})
}

// eachElement calls f for each element of rec, until f returns false. rec is the list, set or sorted set that is
// stored at the key c.Args[1].
func eachElement(c *core.Call, rec core.Record, f func(value.Element) bool) {
	switch value.TypeOf(rec) {
	case value.TypeList:
		c.ListOf(rec).Each(f)
	case value.TypeSet:
		s := c.SetOf(c.Args[1], rec)
		s.Each(f)
	default:
		z := value.ReadZset(rec, true)
		z.Ascend(0, func(m value.ZsetEntry) bool { return f(m.Member) })
	}
}
