package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A script has a budget of steps. The work of its commands counts, too: one step for
// each element, or for 64 bytes, that a command goes through. These prices depend only
// on the state, so that a script ends at the same call on every node.

// Pricer tells the price function of a row how large the keys of the selected database are. A lookup through a Pricer
// has no effect, and counts keys that have expired but are not removed yet.
type Pricer struct {
	caller *Call
	db     int
}

// workBefore is the price of a call before it is made, in steps.
func (h *scriptHost) workBefore(cmd *Command, args [][]byte) int {
	if cmd.price == nil {
		return 0
	}
	return cmd.price(&h.Pricer, cmd, args)
}

func keysPrice(h *Pricer, _ *Command, _ [][]byte) int { return h.caller.e.data.lenOf(h.db) }

func scanPrice(h *Pricer, cmd *Command, args [][]byte) int {
	for i := 2; i+1 < len(args); i++ {
		if n, ok := value.ParseInt(args[i+1]); ok && EqualFold(args[i], "count") {
			size := h.caller.e.data.lenOf(h.db)
			if len(cmd.Keys) > 0 {
				size = h.sizeOf(args[1])
			}
			return int(max(0, min(n, int64(size))))
		}
	}
	return 0
}

// replacedPrice is the size of the value that a command replaces.
func replacedPrice(h *Pricer, _ *Command, args [][]byte) int { return h.sizeOf(args[1]) }

func lcsPrice(h *Pricer, _ *Command, args [][]byte) int {
	const byteSteps = 64 // bytes of a step elsewhere
	return cost(h.sizeOf(args[1])+1, (h.sizeOf(args[2])+1)*byteSteps/8)
}

// sortPrice is the price of SORT: each GET looks up a key for each element.
func sortPrice(h *Pricer, cmd *Command, args [][]byte) int {
	return cost(h.sizeOfKeys(cmd, args), 4+len(args)/2)
}

// sizeOfKeys is how much all keys of a call hold.
func (h *Pricer) sizeOfKeys(cmd *Command, args [][]byte) (n int) {
	keys, _ := cmd.keysAt(h.caller.e.entry.level).KeysOf(args, make([][]byte, 0, 8))
	for _, key := range keys {
		n += h.sizeOf(key)
	}
	return n
}

func cost(n, times int) int {
	if n > math.MaxInt32/max(times, 1) {
		return math.MaxInt32
	}
	return n * times
}

// storedSize is the size of the first key, if the command may make it larger. The script
// pays for the growth after the call.
func (h *scriptHost) storedSize(cmd *Command, args [][]byte) int {
	if cmd.Flags&DenyOOM == 0 || len(args) < 2 {
		return 0
	}
	return h.sizeOf(args[1])
}

// sizeOf is how much a key holds: elements, or 64 bytes of a string.
func (h *Pricer) sizeOf(key []byte) int {
	space := h.caller.e.data.dbs[h.caller.e.data.numberOf(h.db, key)].space
	if space == nil {
		return 0
	}
	rec, found := space.Get(key)
	if !found {
		return 0
	}
	if value.TypeOf(rec) == value.TypeString {
		return len(rec.Value()) / 64
	}
	return value.Len(rec)
}

// Level returns the cluster feature level of the log, on which a price may depend.
func (h *Pricer) Level() int { return h.caller.Level() }
