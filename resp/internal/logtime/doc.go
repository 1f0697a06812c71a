// Package logtime lets any node advance the time of the replicated state when its clients need that.
//
// The leader holds back the deadlines of keys briefly, so that they share log entries (engine/internal/timers).
// A read must not return such a key. The read cannot report the key as absent either, because a write that extends the
// TTL may still commit with an earlier time. The node therefore proposes a tick, which is an entry without operations,
// and the read waits for that entry. At most one tick is in flight, and all reads share it.
//
// Clocks decide only whether a read waits, so a wrong clock cannot break linearizability.
//
// The event loop calls all methods.
package logtime
