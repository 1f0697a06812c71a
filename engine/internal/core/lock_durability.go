package core

import "github.com/laurocaetano/foxtail/engine/internal/locktokens"

// What others rely on must not get lost with the power, whatever appendfsync says: who holds a lock, and until when. So
// a batch that gives, extends or releases one is synced (ConcernsLock, BatchWriter.Sync). But a lock may also be given
// by an entry that does not say so: when another one's time is over, or by a script. Then OnPromise tells the sessions,
// and the client gets its reply after another entry, which is synced.

// lockDurability is not part of the state.
type lockDurability struct {
	made func(served bool) // OnPromise; may be nil
	// the first entry that gave a lock and may not be on the disks of most nodes yet; 0: there is none
	since uint64

	serving bool // a call that was blocked runs again

	entry *currentEntry
}

// OnPromise has f called when the client that the engine replies to must not get its reply before a later entry, which
// BatchWriter.Sync has marked, is applied. served: it is one whose call was blocked, the last that Sink.Unblock was
// asked for.
func (e *Engine) OnPromise(f func(served bool)) { e.promises.made = f }

// note notes that the entry that begins is synced, with all before it.
func (p *lockDurability) note(synced bool) {
	if synced {
		p.since = 0
	}
}

// promise notes that a client and others rely on what the call has done.
func (c *Call) promise() {
	p := &c.e.promises
	if c.e.entry.reader.synced {
		return
	}
	if p.since == 0 {
		p.since = c.e.entry.index
	}
	if p.made != nil {
		p.made(c.e.promises.serving)
	}
}

// SyncIfLock holds the reply back until the entry is on disk, if key was a lock with this token.
func (c *Call) SyncIfLock(key, token []byte) {
	if isGiven(&c.e.locks.given, key, token) {
		c.promise()
	}
}

// again is promise for a reply that the engine has kept.
func (p *lockDurability) again() {
	if p.since != 0 && p.made != nil && !p.entry.reader.synced {
		p.made(false)
	}
}

// ConcernsLock reports whether a command gives, extends or releases a lock, as far as its arguments and this state show
// it.
func (e *Engine) ConcernsLock(cmd *Command, args [][]byte) bool {
	return cmd.lockOf != nil && (e.locks.given.WasUsed() || cmd.Flags&Blocking != 0) &&
		cmd.lockOf(&e.locks.given, args)
}

// ConcernsLockIf marks a command that may acquire, extend or release a lock. If of returns true for the arguments, the
// reply waits until the entry is on disk.
func (c *Command) ConcernsLockIf(of func(given *locktokens.Set, args [][]byte) bool) *Command {
	c.lockOf = of
	return c
}

func locksAlways(*locktokens.Set, [][]byte) bool { return true }

// LocksLast is the argument of ConcernsLockIf for a command whose last argument may be a lock's token.
func LocksLast(given *locktokens.Set, args [][]byte) bool {
	return isGiven(given, args[1], args[len(args)-1])
}

// LocksIfEqual is the argument of ConcernsLockIf for a command with the condition IFEQ.
func LocksIfEqual(given *locktokens.Set, args [][]byte) bool {
	for i := 2; i+1 < len(args); i++ {
		if EqualFold(args[i], "ifeq") && isGiven(given, args[1], args[i+1]) {
			return true
		}
	}
	return false
}
