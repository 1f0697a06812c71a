package core

// Bounds limits the work (meter.go) and the memory (memory.go) that log entries may use. The node that hosts the
// engine calls its methods.
type Bounds struct {
	meter         meter
	memory        memory
	viewSnapshots openSnapshots

	defragmenter defragmenter
}

// Running returns the index of the entry that is being applied, and the name of the entry's latest command that does
// not run in constant time, or "" if there is no such command. The engine's goroutine may call Running while the entry
// is suspended, and after a panic.
func (b *Bounds) Running() (index uint64, command string) {
	return b.meter.entry.index, b.meter.commandName
}

// LongQuery returns the time limit of the query that has exceeded its work budget, and waits for the decision to keep
// or kill it (see OnLong). The result is zero if no command waits.
func (b *Bounds) LongQuery() TimeLimit {
	if w := b.meter.longWork; w != nil {
		return w.timeLimit
	}
	return TimeLimit{}
}

// OnDiscard sets a callback for when the current operation is rolled back completely, including its keyspace events
// and published messages.
func (b *Bounds) OnDiscard(f func()) { b.memory.onDiscard = f }

// SetLimit sets the memory limit for work outside the log: read-only scripts, and index builds between entries.
func (b *Bounds) SetLimit(l MemoryLimit) { b.memory.ownLimit = l }
