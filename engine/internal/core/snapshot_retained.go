package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/retention"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Retained returns the memory that a snapshot keeps from being freed. If s is nil, the result is for all open ReadViews
// together. It differs between replicas, so no result may depend on it. Call it on the engine's goroutine.
func (b *Bounds) Retained(s *Snapshot) (r keyspace.Retained) {
	isLive := func(frozen *keyspace.Snapshot) bool {
		return slices.ContainsFunc(b.memory.data.dbs, func(d database) bool { return frozen.IsOf(d.space) })
	}
	if s == nil {
		return b.viewed.Retained(isLive)
	}
	for i := range s.dbs {
		r.Add(retention.Of(s.dbs[i].space, isLive))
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
