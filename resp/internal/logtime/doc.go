// Package logtime lets any node advance the clock of the replicated state, so that its clients do not read keys whose
// TTL has passed. That clock is the time of the last applied log entry.
//
// The leader briefly holds back (delays) the entries that expire keys, so that several deadlines share one entry
// (engine/internal/timers). A read must not return a key whose deadline has passed meanwhile. The read cannot report
// the key as absent either, because a write that extends the TTL may still commit with an earlier time. The node
// therefore proposes a tick, which is an entry without operations, and the read waits for that entry. At most one tick
// is in flight, and all reads share it.
//
// A read also waits for a tick if a key is late, which means that the key's entry is missing long after the deadline
// (grace.go). That happens after a restart, an election or a pause, when reads can be confirmed before any new entry
// has been committed.
//
// Clocks decide only whether a read waits, so a wrong clock cannot break linearizability.
//
// The event loop calls all methods.
package logtime
