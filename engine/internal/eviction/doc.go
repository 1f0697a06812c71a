// Package eviction decides which keys a full cache removes, and how many at a time. Only the leader decides, and a log
// entry then removes the keys on all nodes, so nothing here is replicated state.
//
//	choose.go    samples the keys, and picks the coldest ones by the policy
//	pace.go      sizes each step, so that steps are short but keep up with the writers
//	need.go      computes the room that a refused write needs, identically on all nodes
//	demands.go   remembers the room that postponed writes wait for
//	search.go    finds out whether any key can be evicted
//
// Everything here belongs to the goroutine of the engine.
package eviction
