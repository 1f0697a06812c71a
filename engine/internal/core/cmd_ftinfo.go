package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/search"
)

// The commands that tell about search indexes.

var _ = ftCommand("ft._list", 1, ReadOnly, cmdFtList).Priced(listPrice)

func cmdFtList(c *Call) {
	if c.TooSlowSearch(c.catalog().len() / 4) {
		return
	}
	c.Set(c.catalog().len())
	for name := range c.catalog().copy().definitions.All {
		replyWord(c.Reply, name)
		c.CountSteps(1)
	}
}

// replyWord sends text as a simple string, or as a bulk string if text contains a line break.
func replyWord(r Reply, text string) {
	if strings.ContainsAny(text, "\r\n") {
		r.BulkString(text)
	} else {
		r.Status(text)
	}
}

var _ = ftCommand("ft.aliaslist", 2, ReadOnly, cmdFtAliaslist).Priced(listPrice)

func cmdFtAliaslist(c *Call) {
	switch def := c.catalog().named(string(c.Args[1])); {
	case def == nil:
		c.Err(errNoSuchIndex(c.Args[1]))
	case !c.TooSlowSearch(c.catalog().aliasesOf.Get(def.Name).Len()/4) && c.mayUse(def, false):
		aliases := c.catalog().aliasesOf.Get(def.Name)
		c.Set(aliases.Len())
		for name := range aliases.All {
			c.BulkString(name)
			c.CountSteps(1)
		}
	}
}

// failuresSearchedMax is the largest number of indexing failures in a keyspace for which FT.INFO still looks up the
// first failure. The limit is needed because the lookup runs on the event loop.
const failuresSearchedMax = 50_000

// figures returns the statistics of an index, summed over the keyspaces with the given numbers. Inside Apply, the
// index is fully built first (X3 in indexes.go). A read performs one build step, so that a small index never appears
// unfinished. If ok is false, figures has replied that the index does not fit in memory.
func (c *Call) figures(def *definition, numbers []int) (sum search.Figures, ok bool) {
	ix := &c.e.indexes
	switch {
	case def.state == indexFailed:
	case c.applying || ix.data.isView:
		c.Charge(ix.buildPrice(def, numbers))
		if _, ok = completeIndex(c, def, numbers); !ok {
			return sum, false
		}
	default:
		ix.advance(def, numbers)
	}
	for _, number := range numbers {
		b := ix.at(number, def)
		if b == nil {
			continue
		}
		f := search.Figures{Stats: searchIndex(b).Stats(), Walked: int64(b.walked)}
		for i := range def.Fields {
			f.FieldBytes = append(f.FieldBytes, searchIndex(b).VectorBytes(i))
		}
		if f.Failures <= failuresSearchedMax {
			f.FailedKey, f.Failure = searchIndex(b).Failure()
		}
		if !ix.isComplete(b) {
			f.Unwalked = int64(max(b.space.Len()-b.walked, 1))
		}
		sum.Join(f)
	}
	return sum, true
}

var _ = ftCommand("ft.info", 2, ReadOnly, cmdFtInfo).querying(firstArgument).Priced(searchPrice).visiting(visitInfo)

func cmdFtInfo(c *Call) {
	if def := c.findIndex(c.Args[1], errNoSuchIndex); def != nil {
		if f, ok := c.figures(def, c.e.data.numbers(c.db)); ok {
			replyInfo(c.Reply, def, f)
		}
	}
}

func replyInfo(r Reply, def *definition, f search.Figures) {
	replyTree(r, f.Report(def.Definition, r.Proto() == 3, def.state == indexFailed))
}

// replyTree sends a nested value of maps, arrays and scalars, such as search.Definition.Info returns. A byte slice is
// sent as a bulk string.
func replyTree(r Reply, v any) {
	var items []any
	switch v := v.(type) {
	case string:
		replyWord(r, v)
	case []byte:
		r.Bulk(v)
	case int64:
		r.Int(v)
	case float64:
		r.Double(v)
	case search.Map:
		r.Map(len(v) / 2)
		items = v
	case []any:
		r.Array(len(v))
		items = v
	default:
		r.Null()
	}
	for _, item := range items {
		replyTree(r, item)
	}
}
