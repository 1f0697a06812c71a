package core

import "github.com/laurocaetano/foxtail/engine/internal/locktokens"

// The holder and the expiry time of a lock must survive a power failure, whatever appendfsync says. A batch that
// acquires, extends or releases a lock is therefore synced (ConcernsLock, BatchWriter.Sync). An unsynced entry can
// also grant a lock, when the previous holder's lock expires or through a script. The OnPromise callback then tells
// the session to hold the reply until a later, synced entry is applied.

// lockDurability tracks lock changes that may not be on disk yet, so that their replies can wait for an fsync. It is
// not part of the replicated state.
type lockDurability struct {
	onUnsyncedLock func(served bool) // set by Engine.OnPromise; may be nil
	// firstUnsyncedIndex is the index of the first entry that granted a lock and may not be on a majority's disks yet,
	// or 0 if there is none.
	firstUnsyncedIndex uint64

	isServingBlocked bool // a call that was blocked runs again

	entry *currentEntry
}

// OnPromise sets a callback that the engine calls when the current reply may report a lock change that is not on disk
// yet. The reply must be held until a later entry marked by BatchWriter.Sync is applied. If served is true, the reply
// belongs to the blocked call that was last passed to Sink.Unblock.
func (e *Engine) OnPromise(f func(served bool)) { e.lockDurability.onUnsyncedLock = f }

// beginEntry is called at the start of an entry. If the entry is synced, all earlier lock changes are durable too, and
// beginEntry stops tracking them.
func (p *lockDurability) beginEntry(synced bool) {
	if synced {
		p.firstUnsyncedIndex = 0
	}
}

// holdReplyUntilSync marks the call's effect as one that must be on disk before the client gets the reply. It does
// nothing if the current entry requires an fsync anyway (BatchWriter.Sync).
func (c *Call) holdReplyUntilSync() {
	durability := &c.e.lockDurability
	if c.e.entry.reader.requiresSync {
		return
	}
	if durability.firstUnsyncedIndex == 0 {
		durability.firstUnsyncedIndex = c.e.entry.index
	}
	if durability.onUnsyncedLock != nil {
		durability.onUnsyncedLock(c.e.lockDurability.isServingBlocked)
	}
}

// SyncIfLock delays the reply until the log entry is on disk, if LOCK issued the given fencing token for key.
func (c *Call) SyncIfLock(key, token []byte) {
	if wasIssued(&c.e.locks.issued, key, token) {
		c.holdReplyUntilSync()
	}
}

// holdRepeatedReply holds back a reply that ONCE repeats if any lock change may not be on disk yet, because the reply
// may report that change.
func (p *lockDurability) holdRepeatedReply() {
	if p.firstUnsyncedIndex != 0 && p.onUnsyncedLock != nil && !p.entry.reader.requiresSync {
		// The argument false says that the reply does not belong to a blocked call.
		p.onUnsyncedLock(false)
	}
}

// ConcernsLock reports whether a command acquires, extends or releases a lock, judging by its arguments and this node's
// current state. Until the first lock is issued, only a blocking command, such as LOCK itself, needs the check.
func (e *Engine) ConcernsLock(cmd *Command, args [][]byte) bool {
	return cmd.concernsLock != nil && (e.locks.issued.WasUsed() || cmd.Flags&Blocking != 0) &&
		cmd.concernsLock(&e.locks.issued, args)
}

// ConcernsLockIf marks a command that may acquire, extend or release a lock. If the predicate returns true for a
// call's arguments, the reply waits until the entry is on disk.
func (c *Command) ConcernsLockIf(concernsLock func(issued *locktokens.Set, args [][]byte) bool) *Command {
	c.concernsLock = concernsLock
	return c
}

func alwaysConcernsLock(*locktokens.Set, [][]byte) bool { return true }

// LocksLast reports whether a command's last argument is a fencing token that LOCK issued for the key args[1]. It is a
// predicate for ConcernsLockIf.
func LocksLast(issued *locktokens.Set, args [][]byte) bool {
	return wasIssued(issued, args[1], args[len(args)-1])
}

// LocksIfEqual reports whether the value of a command's IFEQ option is a fencing token that LOCK issued for the key
// args[1]. It is a predicate for ConcernsLockIf.
func LocksIfEqual(issued *locktokens.Set, args [][]byte) bool {
	for i := 2; i+1 < len(args); i++ {
		if EqualFold(args[i], "ifeq") && wasIssued(issued, args[1], args[i+1]) {
			return true
		}
	}
	return false
}
