package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/rights"
	"github.com/laurocaetano/foxtail/engine/value"
)

// A change stream copies values to a key that its creator can read. The creator's permissions must therefore hold for
// as long as the stream records (C5 in changestream.go). The stream stores only the creator's name, so that a user who
// is deleted and created again with fewer permissions does not inherit the recording.

// errCreatorRevoked ends the reads that are blocked on a change stream whose creator has lost access.
const errCreatorRevoked Error = "TRIMMED The change stream was deleted, because its creator may no longer read the keys"

// callerAsCreator returns the creator of a change stream that the call starts. The result is "" for an operation of
// the node itself, and at the feature levels that store no creator.
func (c *Call) callerAsCreator() string {
	if a := &c.e.Gate.admission; a.isActive && c.Level() >= feature.ChangeStreamCreators {
		return string(a.user)
	}
	return ""
}

// creatorAfterRepeat returns the creator of a change stream after the user named caller has repeated its definition.
// The caller replaces a missing creator. A restricted caller also replaces an unrestricted creator, because that caller
// reads by permissions of its own, which may be revoked. No caller replaces a restricted creator.
func (cs *changeStreams) creatorAfterRepeat(creator, caller string) string {
	old, next := cs.users.named(creator), cs.users.named(caller)
	isCallerRestricted := next != nil && !next.Everything()
	if caller != "" && (old == nil || old.Everything() && isCallerRestricted) {
		return caller
	}
	return creator
}

// deleteRevoked deletes the change streams whose creators exist, but may not read all matching keys. It must run
// whenever the users change, and whenever streams arrive from a shard whose users may have been older.
func (cs *changeStreams) deleteRevoked(sink Sink) {
	for db := range cs.data.dbs {
		// A deletion replaces the list, and leaves this slice as it is.
		for _, def := range cs.data.dbs[db].changeStreams {
			creator := cs.users.named(def.creator)
			if creator != nil && cs.data.ownsDB(db) && !creator.readsAllMatching(db, def.pattern) {
				cs.deleteStream(db, def.key, sink)
			}
		}
	}
}

// deleteStream deletes a change stream as DEL does, and ends the reads that are blocked on the stream with an error.
// XREAD would otherwise wait for a key that never returns.
func (cs *changeStreams) deleteStream(db int, key []byte, sink Sink) {
	cs.data.spaceForWrite(db).Delete(key, cs.entry.index)
	cs.events.notify(db, NotifyGeneric, "del", key)
	cs.appendQueued() // The deletion ends the recording (C4).

	for nextTurn := uint64(0); cs.blocked.len() > 0; {
		call := cs.blocked.calls.OnKey(db, key, nextTurn)
		if call == nil {
			cs.blocked.signal(db, key) // LOCK may wait for the deletion.
			return
		}
		nextTurn = call.Turn() + 1
		if call.Kind == value.TypeStream {
			cs.blocked.remove(call)
			sink.Unblock(call.ID).Err(errCreatorRevoked)
		}
	}
}

// changeReadingRequests holds the commands with which a user reads a value, directly or from a change stream. A
// selector that allows none of them, such as (~* +publish), gives no read access to its keys. The list decides results
// of Apply, so a change needs a feature level.
var changeReadingRequests = [][][]byte{
	{[]byte("foxtail"), []byte("changes")}, {[]byte("get")}, {[]byte("xread")}, {[]byte("xreadgroup")},
	{[]byte("xrange")},
}

// readsAllMatching reports whether one selector of the user may read all keys of database db that match pattern.
func (u *ACLUser) readsAllMatching(db int, pattern []byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s ACLSelector) bool {
		hasDB := !s.OnlyDBs || slices.Contains(s.DBs, db)
		hasKeys := s.AllKeys || rights.ReadsAll(&s, pattern)
		return hasDB && hasKeys && slices.ContainsFunc(changeReadingRequests, func(args [][]byte) bool {
			cmd := Lookup(args[0])
			if len(args) > 1 {
				cmd = LookupSub(cmd, args[1])
			}
			return selectorAllowsCommand(&s, cmd, args)
		})
	})
}
