package core

import "github.com/laurocaetano/foxtail/engine/internal/retention"

// Bounds limits the work (meter.go) and the memory (memory.go) of log entries. Its methods are for the node.
type Bounds struct {
	meter  meter
	memory memory
	viewed retention.Snapshots // the keyspaces of all ReadViews
}

// Running returns the index of the entry that is being applied, and the name of its last command that was not of
// constant time; "" if there was none. The engine's goroutine may call it while the entry is suspended, and after a
// panic.
func (b *Bounds) Running() (index uint64, command string) { return b.meter.entry.index, b.meter.name }

// LongQuery returns the time limit of the work that OnLong's function was asked about last.
func (b *Bounds) LongQuery() TimeLimit {
	if w := b.meter.work; w != nil {
		return w.limit
	}
	return TimeLimit{}
}

// OnDiscard sets a function that is called when the whole of the current operation is undone, with its events and
// messages.
func (b *Bounds) OnDiscard(f func()) { b.memory.discard = f }

// SetLimit sets the memory limit for work outside the log: read-only scripts, and index builds between entries.
func (b *Bounds) SetLimit(l MemoryLimit) { b.memory.ownLimit = l }
