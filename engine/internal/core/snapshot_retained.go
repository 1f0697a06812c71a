package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Retained returns the memory that a snapshot keeps from being freed. If s is nil, the result is for all open ReadViews
// together. It differs between replicas, so no result may depend on it. Call it on the engine's goroutine.
func (b *Bounds) Retained(s *Snapshot) (r keyspace.Retained) {
	isLive := func(frozen *keyspace.Snapshot) bool {
		return slices.ContainsFunc(b.memory.data.dbs, func(d database) bool { return frozen.IsOf(d.space) })
	}
	if s == nil {
		return b.viewSnapshots.retained(isLive)
	}
	for i := range s.dbs {
		r.Add(retainedBy(s.dbs[i].space, isLive))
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

// openSnapshots is a set of open snapshots of keyspaces. The zero value is empty.
type openSnapshots struct {
	bySpace [][]*keyspace.Snapshot // Each list is not empty, and begins with its oldest snapshot.
}

// take returns a new snapshot of a keyspace, and appends it to that keyspace's list of open snapshots.
func (s *openSnapshots) take(space *keyspace.Space) *keyspace.Snapshot {
	i := slices.IndexFunc(s.bySpace, func(list []*keyspace.Snapshot) bool { return list[0].IsOf(space) })
	if i < 0 {
		i, s.bySpace = len(s.bySpace), append(s.bySpace, nil)
	}
	snapshot := space.Snapshot()
	s.bySpace[i] = append(s.bySpace[i], snapshot)
	return snapshot
}

// release releases snapshots that take has returned.
func (s *openSnapshots) release(snapshots []*keyspace.Snapshot) {
	isReleased := make(map[*keyspace.Snapshot]bool, len(snapshots))
	for _, snapshot := range snapshots {
		snapshot.Release()
		isReleased[snapshot] = true
	}
	for i, list := range s.bySpace {
		s.bySpace[i] = slices.DeleteFunc(list, func(snapshot *keyspace.Snapshot) bool { return isReleased[snapshot] })
	}
	s.bySpace = slices.DeleteFunc(s.bySpace, func(list []*keyspace.Snapshot) bool { return len(list) == 0 })
}

// retained returns the memory that all open snapshots keep from being freed. The figure for a keyspace's oldest
// snapshot includes the newer snapshots. isLive reports whether a snapshot's keyspace is still in use.
func (s *openSnapshots) retained(isLive func(*keyspace.Snapshot) bool) (r keyspace.Retained) {
	for _, list := range s.bySpace {
		r.Add(retainedBy(list[0], isLive))
	}
	return r
}

// retainedBy returns the memory that a snapshot, which may be nil, and the newer snapshots of its keyspace keep from
// being freed. isLive reports whether the keyspace is still in use. If the keyspace was flushed or moved to another
// shard, the snapshot's whole size counts.
func retainedBy(snapshot *keyspace.Snapshot, isLive func(*keyspace.Snapshot) bool) keyspace.Retained {
	switch {
	case snapshot == nil:
		return keyspace.Retained{}
	case isLive(snapshot):
		return snapshot.Retained()
	}
	return keyspace.Retained{Certain: snapshot.Bytes()}
}
