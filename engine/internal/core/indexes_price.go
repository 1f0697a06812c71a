package core

import (
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

// bringsValue lists the commands that store a complete existing or serialized value under a key, which may then need
// indexing.
var bringsValue = []string{"rename", "renamenx", "move", "copy", "restore", "restore-asking"}

// indexingPrice returns an upper bound on the work of updating search indexes after a write. Each index that covers
// one of the keys may have to read the arguments and the old values. Deletions are free, because the size of the
// indexes bounds their work.
func indexingPrice(c *Call) int {
	const bytesPerPrice = 4
	const fieldsPerReader = 16 // several fields may read the same value
	ix := &c.e.indexes
	isMove := c.cmd.Flags&CatKeyspace != 0 && slices.Contains(bringsValue, c.cmd.Name)
	if !isMove && c.cmd.Flags&(CatHash|CatJSON) == 0 && c.cmd.Name != "ft.add" {
		return 0
	}
	var few [2][]byte
	keys, _ := c.cmd.KeysOf(c.Args, few[:0])
	size, readers := 0, 0
	for _, key := range keys {
		covering := 0
		ix.catalogOf(c.db).covering(key, func(def *definition) bool {
			covering += 1 + len(def.Fields)/fieldsPerReader
			return true
		})
		readers = max(readers, covering)
		if covering > 0 || isMove {
			if rec, found := c.Peek(key); found {
				size += rec.Size()
			}
		}
		ix.work(1)
	}
	for _, arg := range c.cmd.DBsOf(c.Args) {
		if db, isInt := value.ParseInt(arg); isInt && db >= 0 && db < int64(ix.data.selectable) {
			readers = max(readers, ix.catalogOf(int(db)).len())
		}
	}
	for _, arg := range c.Args {
		size += len(arg)
	}
	return StepsTimes(readers, size/bytesPerPrice)
}

// indexingSteps returns the steps to charge a script, from level 5 on, for the index updates of its current command.
// The meter ignores costs below PriceMin, but a script can repeat a cheap command many times, and cannot be aborted
// before its budget is spent.
func (h *scriptHost) indexingSteps() (steps int) {
	const (
		stepsPerIndex = 150 // an index takes about 4 µs to add or remove a small key
		stepsPerField = 8   // of the schema, even if the key lacks the field
		stepsPerPrice = 16  // a new word of a few bytes takes about 1 µs
	)
	c := &h.call
	if c.cmd.Flags&Write == 0 || !c.e.indexes.used || !c.e.meter.on || h.long != nil {
		return 0
	}
	var few [2][]byte
	keys, _ := c.cmd.KeysOf(c.Args, few[:0])
	for _, key := range keys {
		c.e.indexes.catalogOf(c.db).covering(key, func(def *definition) bool {
			steps += stepsPerIndex + stepsPerField*len(def.Fields)
			return true
		})
		c.e.indexes.work(1)
	}
	return min(steps+StepsTimes(indexingPrice(c), stepsPerPrice), math.MaxInt32)
}
