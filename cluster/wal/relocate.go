package wal

import (
	"errors"
	"math"

	"go.etcd.io/raft/v3/raftpb"
)

// livesIn reports whether a segment contains an entry that the group needs.
func (g *group) livesIn(seq uint64) bool {
	for _, at := range g.locs {
		if uint64(at.seq) == seq {
			return true
		}
	}
	return false
}

// moveForward copies the few entries that prevent the deletion of the oldest segment to the end of the log. A crash
// during the copy is harmless, because the old and the new locations hold the same entries.
func (l *Log) moveForward() error {
	updates, err := l.updatesToMove()
	if err == nil && len(updates) > 0 {
		err = l.Append(updates)
	}
	if errors.Is(err, ErrNoSpace) {
		return nil // the copy is optional, and only serves to free space
	}
	return err
}

// updatesToMove returns updates that rewrite the entries of quiet groups, if only such groups keep the oldest segment
// alive. Otherwise a group with ten entries a day would retain gigabytes. The updates total at most a quarter of a
// segment. They hold all entries of each group, so that the group does not retain the next segment either.
func (l *Log) updatesToMove() (updates []Update, err error) {
	if l.fs == nil || len(l.segs) < 3 || l.segs[0].live == 0 {
		return nil, nil
	}

	var sum int64
	for _, id := range l.ids {
		if g := l.groups[id]; g.livesIn(l.segs[0].seq) {
			sum += g.bytes
			updates = append(updates, Update{Group: id, moved: true})
		}
	}
	// On a full disk, the move may use only a small part of the remaining preallocated space.
	if sum > l.opt.SegmentBytes/4 || l.isLow && sum > l.opt.GraceBytes/16 {
		return nil, nil
	}

	for i := range updates {
		if updates[i].Entries, err = l.allEntries(l.groups[updates[i].Group]); err != nil {
			return nil, err
		}
	}
	return updates, nil
}

func (l *Log) allEntries(g *group) (all []*raftpb.Entry, err error) {
	for next := g.base + 1; next <= g.last; next = g.base + 1 + uint64(len(all)) {
		list, err := l.Storage(g.id).Entries(next, g.last+1, math.MaxUint64)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return all, nil
}
