package core

import "github.com/laurocaetano/foxtail/engine/internal/slothash"

// Database 0 can be cut, so that it is on several shards. Each key has one of Redis Cluster's slots, and so many slots
// are a part. A part is a database of its own, with a number after those that clients can select, and moves between
// shards as any other does.

// Slots is how many there are, Parts is into how many database 0 is cut, and PartsFrom the number of the first one as a
// database. Numbers are all that databases and parts have.
const (
	Slots     = 16384
	Parts     = 64
	PartsFrom = 16
	Numbers   = PartsFrom + Parts
)

// ErrCrossSlot is for whatever needs keys of several slots, once database 0 is cut.
const ErrCrossSlot Error = "CROSSSLOT Keys in request don't hash to the same slot"

// SlotOf returns the slot of a key: the CRC-16 of what is between its first braces, or of all of it.
func SlotOf(key []byte) int { return int(slothash.Sum(key) % Slots) }

// PartOf returns the number of the part with a slot.
func PartOf(slot int) int { return PartsFrom + slot*Parts/Slots }

// SlotsOf returns the first and the last slot of a part.
func SlotsOf(part int) (first, last int) {
	first = (part - PartsFrom) * (Slots / Parts)
	return first, first + Slots/Parts - 1
}

// SlotFor returns the slot of all keys that a command has; -1: it has none. Once database 0 is cut, a command with keys
// of several slots can't run there.
func SlotFor(cmd *Command, args [][]byte) (slot int, fault Error) {
	var room [8][]byte
	keys, _ := cmd.KeysOf(args, room[:0])
	slot = -1
	for _, key := range keys {
		if other := SlotOf(key); slot >= 0 && other != slot {
			return 0, ErrCrossSlot
		} else {
			slot = other
		}
	}
	return slot, ""
}

// IsPartitioned reports whether the call runs in a slot range of a partitioned database 0.
func IsPartitioned(c *Call) bool { return c.db >= PartsFrom }
