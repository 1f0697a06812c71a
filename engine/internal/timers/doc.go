// Package timers decides when the deadlines of keys and blocked calls need a log entry.
//
// A deadline takes effect only when an entry advances the time of the state, and each entry costs a sync at every
// node. After an entry has fired a timer, the leader therefore holds back the deadlines of the next HoldMs
// milliseconds, so that they share one entry. A timer that is far from all others is not delayed.
//
// Clients must not notice that the deadline of a key is held back. A read that would see such a key first waits for an
// entry, which the client's node proposes (resp/reads_expiry.go). Nothing in this package is replicated state.
package timers
