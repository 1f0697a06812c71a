package core

import (
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

// bringsValue are the commands that put a whole value of any type under a key.
var bringsValue = []string{"rename", "renamenx", "move", "copy", "restore", "restore-asking"}

// indexingPrice bounds the work of indexes that follow a write: each index that covers one of its keys may have to read
// the arguments and the old values. Deletions are free, because their work is bounded by what the indexes hold.
func indexingPrice(c *Call) int {
	const bytesPerPrice = 4
	const fieldsPerReader = 16 // several fields may read the same value
	ix, isMove := &c.e.indexes, c.cmd.Flags&CatKeyspace != 0 && slices.Contains(bringsValue, c.cmd.Name)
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
		if readers = max(readers, covering); covering > 0 || isMove {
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

// indexingSteps is the price, from level 5 on, of the index updates that the script's current command causes. The meter
// ignores prices below PriceMin, but a script can repeat such a command, and no verdict ends a script before its budget
// is spent.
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
