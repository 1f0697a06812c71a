// Package timers decides when the deadlines of keys and blocked calls need a log entry.
//
// The engine's clock is the time of the last applied log entry, so a deadline takes effect only when a new entry is
// applied. Each entry costs an fsync at every node. After an entry has expired a key or timed out a call, the leader
// therefore holds back (delays) the deadlines of the next HoldMs milliseconds, so that they share one entry. A
// deadline that is far from all others is not delayed.
//
// Clients must not notice that the deadline of a key is held back. A read that would see such a key first waits for an
// entry, which the client's node proposes (resp/reads_expiry.go). Nothing in this package is replicated state.
package timers
