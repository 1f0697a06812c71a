package core

import (
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/glob"
	"github.com/laurocaetano/foxtail/engine/value"
)

// ErrSlot is the error reply for an invalid hash slot number.
const ErrSlot Error = "ERR Invalid or out of range slot"

// ParseSlot parses a hash slot number, and reports whether the number is valid.
func ParseSlot(arg []byte) (slot int, ok bool) {
	n, ok := value.ParseInt(arg)
	return int(n), ok && n >= 0 && n < Slots
}

// Unlike SCAN, CLUSTERSCAN covers all shards even for a Redis Cluster client. Every node accepts every cursor, so
// CLUSTERSCAN uses SCAN's cursors, without a hash tag that routes to a node.
var _ = Register("clusterscan", -2, ReadOnly|CatKeyspace, cmdClusterscan).SinceLevel(feature.Clusterscan).
	Priced(func(*Pricer, *Command, [][]byte) int { return scanWork }).
	ForWholeDB(JoinNone, nil).With(ByCursor)

func cmdClusterscan(c *Call) {
	cursor, isInt := value.ParseCursor(c.Args[1])
	if !isInt {
		c.Err("ERR Invalid cursor")
		return
	}
	slot, ok := c.takeSlotOption()
	if !ok {
		return
	}
	o, ok := c.ArgScanOptions(2)
	if !ok {
		return
	}
	want := typeNamed(o.typeName)
	if o.typeName != nil && (want == value.TypeNone || c.Level() < typeLevels[want]) {
		c.Err(Error(OneLine(fmt.Sprintf("ERR unknown type name '%.128s'", o.typeName))))
		return
	}
	if slot >= 0 { // keys are not indexed by slot, so very few of the examined keys will match
		o.Count = scanWork
	}
	matcher := NewGlobFilter(c, o.Pattern)
	keys, next := c.collect(nil, cursor, o.Count, &matcher.Tally, func(key []byte, rec Record) bool {
		c.CountSteps(len(key) / glob.BytesPerStep) // the work of computing the key's slot
		return (slot < 0 || SlotOf(key) == slot) && matcher.Keeps(key) &&
			(o.typeName == nil || value.TypeOf(rec) == want)
	})
	if !matcher.Stopped {
		c.replyScan(keys, next)
	}
}

// takeSlotOption parses the option SLOT and removes it from c.Args, leaving only SCAN's options. slot is -1 if the
// option is missing. If ok is false, takeSlotOption has replied with an error.
func (c *Call) takeSlotOption() (slot int, ok bool) {
	slot = -1
	for i := 2; i+1 < len(c.Args); i += 2 {
		if !EqualFold(c.Args[i], "slot") {
			continue
		}
		if slot >= 0 {
			c.Err("ERR SLOT option can only be specified once")
			return 0, false
		}
		if slot, ok = ParseSlot(c.Args[i+1]); !ok {
			c.Err(ErrSlot)
			return 0, false
		}
		c.Args = slices.Concat(c.Args[:i], c.Args[i+2:])
		i -= 2
	}
	return slot, true
}
