package wal

import (
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// LostEnd describes a log that lacks its last durable records (W9), and is otherwise usable.
type LostEnd struct {
	File string // the last segment
	Term uint64 // all lost entries and votes were of lower terms
	Note []byte // the bytes of SetNote at the last sync
}

// AcceptLostEnd erases the evidence of Recovered.LostEnd. Until then, each Open reports the loss again, so call
// AcceptLostEnd only when the consequences of the loss are durable.
func (l *Log) AcceptLostEnd() error {
	if err := l.Sync(); err != nil {
		return err
	}
	return l.syncedFile.setLost(false, position{l.active().seq, l.synced})
}

// checkEnd compares the replayed log with the other files of its directory. It returns a *DamageError if they prove
// that records are missing, unless the Options accept that loss.
func (rp *replay) checkEnd() error {
	l := rp.l
	stated, err := readSynced(l.fs, l.dir)
	if err != nil {
		return err
	}

	hasLostSegments := len(l.segs) == 0 && stated != nil
	hasOnlySnapshots := rp.rec.Records == 0 && len(rp.snapshots) > 0
	switch {
	case l.opt.CanRejoin:
		// The options accept the loss of the whole log.
	case hasOnlySnapshots:
		return rp.missingLog(rp.snapshots[len(rp.snapshots)-1])
	case hasLostSegments:
		return rp.missingLog(syncedName)
	}

	// stated tells how far the log was durable. Without such a record for this very log, there is no end to compare.
	if stated == nil || hasLostSegments || stated.log != l.id {
		return nil
	}
	rp.stated = *stated
	l.term = max(l.term, stated.term)
	if stated.isLost || l.end().isBefore(stated.end) {
		return rp.lostEnd()
	}
	return nil
}

// missingLog returns the error for a file that cannot exist without a log.
func (rp *replay) missingLog(name string) error {
	return &DamageError{
		File: filepath.Join(rp.l.dir, name),
		Reason: "the log (wal-*) that belongs to this file is missing or empty. If the directory is a copy, " +
			"copy it again. To start without data, use an empty directory",
	}
}

// lostEnd handles a log that ends too early. It sets Recovered.LostEnd if the rest of the log is usable.
func (rp *replay) lostEnd() error {
	l := rp.l
	isUsable := len(l.recoveredGroups()) > 0
	for _, id := range l.ids {
		if g := l.groups[id]; rp.lacksBeginning(g) && !rp.skipToSnapshot(g) {
			isUsable = false
		}
	}

	if isUsable {
		rp.rec.LostEnd = &LostEnd{File: l.active().name, Term: l.term + 1, Note: rp.stated.note}
		if l.opt.CanCatchUp != nil && l.opt.CanCatchUp(l.Meta(NodeMeta), rp.stated.note) {
			return nil
		}
	}

	name := filepath.Join(l.dir, syncedName)
	remedy := "If no other node and no backup has the missing writes, delete " + name + " to continue without them"
	if !isUsable || len(rp.skips) > 0 {
		remedy = "The rest of the log is not usable by itself, so deleting " + name + " does not help"
	}
	reason := fmt.Sprintf("the log has lost its end: it was durable up to offset %d of %s. If the directory is a copy, "+
		"copy it again while its node is stopped. %s", rp.stated.end.offset, segmentName(rp.stated.end.seq), remedy)
	return l.active().damage(l.active().used, reason)
}

// emptyStateIndex is the index of the snapshot with which a new group begins. That snapshot has no file.
const emptyStateIndex = 1

// lacksBeginning reports whether a group's snapshot or first entries are missing. A node deletes them after it has
// recorded a newer snapshot, and that record may be in the lost end.
func (rp *replay) lacksBeginning(g *group) bool {
	hasFile := slices.Contains(rp.snapshots, snapName(g.id, g.snap.term, g.snap.index))
	return g.have != g.base+1 || g.snap.index > emptyStateIndex && !hasFile
}

// skipToSnapshot plans the updates that replace a group's log with the group's newest snapshot file. It returns false
// if that file is unreadable, or is not newer than the snapshot that the log names.
func (rp *replay) skipToSnapshot(g *group) bool {
	for _, name := range slices.Backward(rp.snapshots) {
		group, term, index, _ := parseSnapName(name)
		if group != g.id {
			continue
		}
		info, err := inspectSnap(rp.l.fs, filepath.Join(rp.l.dir, name))
		if err != nil || term < g.snap.term || index <= g.snap.index {
			return false
		}

		// The hard state comes first, so that no power loss leaves a commit index beyond the end of the log.
		hard := &raftpb.HardState{
			Term: new(max(g.hard.term, term)), Vote: new(g.hard.vote), Commit: new(min(g.hard.commit, index)),
		}
		rp.skips = append(rp.skips, Update{Group: g.id, HardState: hard}, Update{Group: g.id, Snapshot: info.Meta()})
		return true
	}
	return false
}

// beginSynced writes the file syncedName for a log that has just been opened and synced.
func (rp *replay) beginSynced() error {
	l := rp.l
	rp.stated.log = l.id
	l.syncedFile.begin(l.fs, l.dir, rp.stated)
	if rp.rec.LostEnd == nil {
		return l.syncedFile.advance(l.end(), l.term)
	}

	// The position alone is no lasting evidence, because new records may reach it before a crash.
	return l.syncedFile.setLost(true, rp.stated.end)
}
