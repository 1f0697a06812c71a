package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A script has a budget of steps. The work of its commands counts, too: one step for
// each element, or for 64 bytes, that a command goes through. These prices depend only
// on the state, so that a script ends at the same call on every node.

// Pricer gives a command's cost function the sizes of keys in the selected database. Its lookups have no side effects,
// and include keys that have expired but are not deleted yet.
type Pricer struct {
	caller *Call
	db     int
}

// estimatedSteps returns the estimated steps of a command, which a script is charged before the command runs.
func (h *scriptHost) estimatedSteps(cmd *Command, args [][]byte) int {
	if cmd.price == nil {
		return 0
	}
	return cmd.price(&h.Pricer, cmd, args)
}

// keysPrice estimates the work of a command as the number of keys in the selected database.
func keysPrice(pricer *Pricer, _ *Command, _ [][]byte) int {
	return pricer.caller.e.data.keyCount(pricer.db)
}

// ScanPrice estimates the work of a SCAN-style command as its COUNT, capped at the size of the database or the key.
// Without COUNT, it returns 0.
func ScanPrice(pricer *Pricer, cmd *Command, args [][]byte) int {
	for i := 2; i+1 < len(args); i++ {
		if n, ok := value.ParseInt(args[i+1]); ok && EqualFold(args[i], "count") {
			size := pricer.caller.e.data.keyCount(pricer.db)
			if len(cmd.Keys) > 0 {
				size = pricer.SizeOf(args[1])
			}
			return int(max(0, min(n, int64(size))))
		}
	}
	return 0
}

// ReplacedPrice estimates the work of a command that replaces the value of its first key as the size of the old value.
func ReplacedPrice(pricer *Pricer, _ *Command, args [][]byte) int { return pricer.SizeOf(args[1]) }

// SizeOfKeys returns the sum of SizeOf for all keys of a call.
func (pricer *Pricer) SizeOfKeys(cmd *Command, args [][]byte) (n int) {
	keys, _ := cmd.withKeySpecsOfLevel(pricer.caller.e.entry.level).KeysOf(args, make([][]byte, 0, 8))
	for _, key := range keys {
		n += pricer.SizeOf(key)
	}
	return n
}

// StepsTimes multiplies two factors of a work estimate. The product is capped at math.MaxInt32 to prevent overflow.
func StepsTimes(n, times int) int {
	if n > math.MaxInt32/max(times, 1) {
		return math.MaxInt32
	}
	return n * times
}

// growableKeySize returns the size in elements of the command's first key, or 0 if the command cannot grow a key. After
// the command, the growth is charged to the script's step budget.
func (h *scriptHost) growableKeySize(cmd *Command, args [][]byte) int {
	if cmd.Flags&DenyOOM == 0 || len(args) < 2 {
		return 0
	}
	return h.SizeOf(args[1])
}

// Peek returns the record at key.
func (pricer *Pricer) Peek(key []byte) (rec Record, found bool) {
	space := pricer.caller.e.data.dbs[pricer.caller.e.data.keyspaceNumberOf(pricer.db, key)].space
	if space == nil {
		return rec, false
	}
	return space.Get(key)
}

// SizeOf returns the number of elements at key. A string counts one element for every 64 bytes.
func (pricer *Pricer) SizeOf(key []byte) int {
	rec, found := pricer.Peek(key)
	if !found {
		return 0
	}
	if value.TypeOf(rec) == value.TypeString {
		return len(rec.Value()) / 64
	}
	return value.Len(rec)
}

// Level returns the current feature level, for cost estimates that differ between levels.
func (pricer *Pricer) Level() int { return pricer.caller.Level() }
