package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Retained returns the memory that a snapshot keeps from being freed. It differs between replicas, so no result may
// depend on it. Call it on the engine's goroutine.
func (b *Bounds) Retained(s *Snapshot) (r keyspace.Retained) {
	live := b.memory.data.dbs
	for i := range s.dbs {
		frozen := s.dbs[i].space
		if frozen == nil {
			continue
		}
		isOf := func(d database) bool { return frozen.IsOf(d.space) }
		if i < len(live) && isOf(live[i]) || slices.ContainsFunc(live, isOf) {
			r.Add(frozen.Retained())
		} else { // flushed, or moved to another shard
			r.Certain += frozen.Bytes()
		}
	}
	if calls := s.once.frozenCalls; calls != nil {
		r.Certain += calls.Retained()
	}
	return r
}

// Bytes returns the memory of the keys that the snapshot still has.
func (s *Snapshot) Bytes() (n int) {
	for i := range s.dbs {
		if frozen := s.dbs[i].space; frozen != nil {
			n += frozen.Bytes()
		}
	}
	return n
}
