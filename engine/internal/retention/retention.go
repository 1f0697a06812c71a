// Package retention adds up the memory that snapshots of keyspaces keep from being freed. The figures differ between
// replicas, so no result of a log entry may depend on them.
package retention

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Snapshots is a set of open snapshots. The zero value is empty.
type Snapshots struct {
	bySpace [][]*keyspace.Snapshot // Each list is not empty, and begins with its oldest snapshot.
}

// Take returns a new snapshot of a space.
func (s *Snapshots) Take(space *keyspace.Space) *keyspace.Snapshot {
	i := slices.IndexFunc(s.bySpace, func(list []*keyspace.Snapshot) bool { return list[0].IsOf(space) })
	if i < 0 {
		i, s.bySpace = len(s.bySpace), append(s.bySpace, nil)
	}
	snapshot := space.Snapshot()
	s.bySpace[i] = append(s.bySpace[i], snapshot)
	return snapshot
}

// Release releases snapshots that Take has returned.
func (s *Snapshots) Release(snapshots []*keyspace.Snapshot) {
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

// Retained returns the memory that all snapshots retain together. isLive is as for Of.
func (s *Snapshots) Retained(isLive func(*keyspace.Snapshot) bool) (r keyspace.Retained) {
	for _, list := range s.bySpace {
		r.Add(Of(list[0], isLive))
	}
	return r
}

// Of returns the memory that a snapshot, which may be nil, retains together with the newer ones of its space. isLive
// reports whether the space is still in use, and was neither flushed nor moved to another shard.
func Of(snapshot *keyspace.Snapshot, isLive func(*keyspace.Snapshot) bool) keyspace.Retained {
	switch {
	case snapshot == nil:
		return keyspace.Retained{}
	case isLive(snapshot):
		return snapshot.Retained()
	}
	return keyspace.Retained{Certain: snapshot.Bytes()}
}
