package blooms

import (
	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

const (
	errNotFound core.Error = "ERR not found"
	errTooLarge core.Error = "ERR Insufficient memory to create filter"
)

const (
	reads  = core.KeyRO | core.KeyAccess
	writes = core.KeyRW | core.KeyInsert
)

func readCommand(name string, arity int, flags core.Flags, do func(*core.Call)) *core.Command {
	return core.Register(name, arity, flags|core.ReadOnly|core.CatBloom, do, core.KeyAt(1, reads)).SinceLevel(5)
}

// writeCommand registers a command whose handler calls Call.Replicate for every change.
func writeCommand(name string, arity int, flags core.Flags, do func(*core.Call), key core.KeyFlags) *core.Command {
	return core.Register(name, arity, flags|core.Write|core.DenyOOM|core.CatBloom, do, core.KeyAt(1, key)).
		SinceLevel(5).Multiplies(nil).Verbatim()
}

// find returns the filter of the key for reading, or nil if the key is absent. If ok is false, find has replied.
func find(c *core.Call) (f *bloom.Filter, ok bool) {
	rec, found, ok := c.Find(c.Args[1], value.TypeBloom)
	if !found || !ok {
		return nil, ok
	}
	return rec.Object().(*value.Bloom).Filter, true
}

// findExisting is find for a command that needs the key. If the result is nil, findExisting has replied.
func findExisting(c *core.Call) *bloom.Filter {
	f, ok := find(c)
	if f == nil && ok {
		c.Err(errNotFound)
	}
	return f
}

// edit returns the filter of the key for writing. REQUIRES: the key has a filter.
func edit(c *core.Call) *bloom.Filter { return c.Mutate(c.Args[1]).(*value.Bloom).Filter }

func store(c *core.Call, f *bloom.Filter) {
	c.PutObject(c.Args[1], value.TypeBloom, 0, &value.Bloom{Filter: f})
}

func notify(c *core.Call) { c.Notify(core.NotifyModule, c.Command().Name, c.Args[1]) }

// itemSteps returns the most work that a lookup or an insertion takes.
func itemSteps(f *bloom.Filter, item []byte) int {
	const probesPerStep = 4
	return core.StepsFor(len(item)) + f.Probes()/probesPerStep
}

// pageSteps returns the most work for the pages that new items allocate or copy.
func pageSteps(f *bloom.Filter, items int) int { return f.CopiedBytes(items) / core.BytesPerStep }

// affordsItems prices the work on items, and adds that to price. If affordsItems returns false, the handler must return
// without a reply.
func affordsItems(c *core.Call, f *bloom.Filter, items [][]byte, price int) bool {
	for _, item := range items {
		price += itemSteps(f, item)
	}
	return affords(c, price)
}

// affords is core.Affords that also makes a calling script pay.
func affords(c *core.Call, price int) bool {
	if !core.Affords(c, price) {
		return false
	}
	c.SetSpent(price)
	return true
}
