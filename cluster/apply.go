package cluster

import (
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// apply passes the queued committed entries to the state machine, and returns the size of their data. The entries are
// already in this node's log.
func (g *group) apply() (bytes int, err error) {
	for len(g.queuedApplies) > 0 && !g.backpressure.pausesApply {
		m := g.queuedApplies[0]
		ents := m.GetEntries()

		// The entries stay queued while the state machine accepts no more, or has released its state to load a
		// snapshot.
		_, isBacklogFull := g.n.cfg.Behind(g.id)
		if isBacklogFull || g.snapshotLoader.unloaded {
			return bytes, nil
		}
		if !g.singleNodePath.isOn && g.delayConfChange(ents) {
			return bytes, nil
		}

		g.queuedApplies = slices.Delete(g.queuedApplies, 0, 1)
		if err := g.applyEntries(ents); err != nil {
			return bytes, err
		}
		for _, e := range ents {
			bytes += len(e.GetData())
		}
		g.deliverResponses(m)
	}

	// Memory is checked on every call while throttling is requested, and otherwise after enough applied bytes.
	if g.backpressure.isActive || g.catchUp.appliedBytes > g.backpressure.checkAtAppliedBytes {
		g.limitMemory()
	}
	return bytes, nil
}

// discardQueuedEntries drops the committed entries that wait to be applied, because raft has accepted a snapshot that
// covers them. Raft has the snapshot's members from that moment on, so an older membership change would corrupt its
// configuration. The emptied requests stay queued, because raft limits the bytes for which it awaits a response.
func (g *group) discardQueuedEntries() {
	for _, m := range g.queuedApplies {
		m.Entries = nil
	}
}

// limitMemory updates the throttling of writes, and compacts an in-memory log that has become costly.
func (g *group) limitMemory() {
	g.backpressure.update()

	hasCostlyLog := g.n.cfg.InMemory && g.snapshots.logBytes > earlyCompactionBytes && g.snapshots.needsCompaction()
	if hasCostlyLog && !g.snapshotLoader.unloaded {
		g.snapshots.compactWithoutSnapshot()
	}
}

// delayConfChange reports whether applying ents must wait, because they contain a membership change and the commit
// index on this node's disk does not cover the change yet (invariant I10). Without the wait, a restart could bring
// back the old membership, whose votes alone could then elect this node.
func (g *group) delayConfChange(ents []*pb.Entry) bool {
	for _, e := range ents {
		if e.GetType() != pb.EntryNormal {
			g.commitWanted = max(g.commitWanted, e.GetIndex())
		}
	}
	return g.commitWanted > g.commitDurable
}

// applyEntries applies consecutive committed entries. It collects their batches, which it passes to the state
// machine at the end, and earlier if the state must be hashed at one of the entries.
func (g *group) applyEntries(ents []*pb.Entry) error {
	g.entriesToApply = g.entriesToApply[:0]
	var bytes int64
	for _, e := range ents {
		if e.GetIndex() != g.applied+1 {
			return fmt.Errorf("group %d: entry %d handed out after %d", g.id, e.GetIndex(), g.applied)
		}
		g.applied = e.GetIndex()
		bytes += int64(len(e.GetData())) + entryOverhead
		if e.GetTerm() > g.appliedTerm {
			g.appliedTerm = e.GetTerm()
			// A proposal of an earlier term can no longer be applied, so sending it again is safe (I5).
			g.proposals.requeue(e.GetTerm())
		}

		switch {
		case e.GetType() == pb.EntryNormal && len(e.GetData()) > 0:
			if err := g.decodeForApply(e); err != nil {
				return fmt.Errorf("group %d: entry %d: %w", g.id, e.GetIndex(), err)
			}
		case e.GetType() == pb.EntryConfChangeV2:
			if err := g.applyConfChange(e); err != nil {
				return err
			}
		case e.GetType() != pb.EntryNormal:
			return fmt.Errorf("group %d: entry %d: type %v requires a newer version of Foxtail", g.id, e.GetIndex(),
				e.GetType())
		}

		if g.applied == g.stateCheck.index {
			if err := g.applyDecoded(); err != nil {
				return err
			}
			if err := g.stateCheck.hashState(); err != nil {
				return err
			}
		}
	}

	g.snapshots.noteApplied(bytes)
	g.catchUp.noteApplied(len(ents), bytes)
	g.proposals.noteProgress()
	return g.applyDecoded()
}

// decodeForApply decodes a committed entry and appends its batch to g.entriesToApply, which applyDecoded passes to the
// state machine. A batch that was split into fragments is appended when its last fragment arrives. The common case is a
// whole batch that is not the first of its term, while no fragmented batch is incomplete.
func (g *group) decodeForApply(e *pb.Entry) error {
	header, data, err := decodeEntry(e.GetData())
	if err != nil {
		return err
	}
	g.proposals.noteCommitted(header)
	// A snapshot just before this entry needs these values, and cannot look them up in the log.
	before := stateBeforeEntry{conf: g.conf, unixMs: g.lastEntryMs}

	isCommonCase := header.fragment == (fragment{}) && len(g.partialBatches) == 0 && e.GetTerm() == g.gaps.lastDataTerm
	if isCommonCase {
		g.lastEntryMs = max(g.lastEntryMs, header.unixMs)
		g.entriesToApply = append(g.entriesToApply, header.entry(e, data, g.proposals.takeLocal(header), before))
		return nil
	}

	if e.GetTerm() != g.gaps.lastDataTerm {
		g.gaps.noteFirstDataOfTerm(e.GetTerm())
	}
	if !header.fragment.setsTime {
		g.lastEntryMs = max(g.lastEntryMs, header.unixMs)
	}
	if len(g.partialBatches) > 0 {
		before.partialBatches = new(slices.Clone(g.partialBatches))
		g.dropAbandonedBatches(header.unixMs)
	}

	ownProposal := g.proposals.takeLocal(header)
	// An entry that sets the time completes its proposal here. A fragment yields data only if it completes its batch.
	if header.fragment.setsTime {
		g.applySetTime(header.unixMs, ownProposal)
		ownProposal = nil
	} else if header.fragment.totalBytes != 0 {
		end := header.fragment.offset + uint64(len(data))
		if data, ownProposal = g.joinFragment(header, data, ownProposal); data == nil {
			// Even the last fragment leaves its batch incomplete if a Replay has started after the first fragment.
			if end == header.fragment.totalBytes && g.onSkippedBatch != nil {
				g.onSkippedBatch(e.GetIndex(), header.unixMs, header.fragment.totalBytes)
			}
			return nil
		}
	}
	g.entriesToApply = append(g.entriesToApply, header.entry(e, data, ownProposal, before))
	return nil
}

// applyDecoded passes the batches that decodeForApply has collected to the state machine, and empties the list.
func (g *group) applyDecoded() error {
	if len(g.entriesToApply) == 0 {
		return nil
	}
	g.markImmutable()
	err := g.sm.Apply(g.entriesToApply)
	clear(g.entriesToApply)
	g.entriesToApply = g.entriesToApply[:0]
	if err != nil {
		return fmt.Errorf("group %d: apply up to %d: %w", g.id, g.applied, err)
	}
	return nil
}

// applyConfChange applies the committed membership change e to raft and to g.conf, and logs the new roles.
func (g *group) applyConfChange(e *pb.Entry) error {
	cc := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return fmt.Errorf("group %d: entry %d: configuration change: %w", g.id, e.GetIndex(), err)
	}
	before := g.conf
	g.conf, g.confIndex = g.rawNode.ApplyConfChange(cc), e.GetIndex()
	if e.GetIndex() > g.highWaterMarkAtStart.end.Index { // a restart replays older changes
		g.n.memberLog.logConfChange(g.id, before, g.conf)
	}
	g.confChanged()
	return nil
}

// confChanged updates the state that depends on the group's membership, after g.conf has been replaced.
func (g *group) confChanged() {
	g.removed = !g.isMember()
	isNewerThanDisk := g.highWaterMarkAtStart.end.Less(wal.End{Term: g.appliedTerm, Index: g.confIndex})
	if isNewerThanDisk && !g.isSoleVoter() {
		g.hasMetOtherVoters = true
	}
	g.checkpoints.membersChanged()
	g.reconciler.changeEnded()
	g.confTick = g.n.proc.ticks
	g.refreshRaftState()
}

// entryOverhead is the approximate size in bytes of a log entry without its data.
const entryOverhead = 32

func entriesBytes(ents []*pb.Entry) (n int64) {
	for _, e := range ents {
		n += int64(len(e.GetData())) + entryOverhead
	}
	return n
}

// lookaheadMachine is a state machine that must see later entries before it applies an earlier entry, because a later
// entry can decide the earlier entry's outcome.
type lookaheadMachine interface {
	Foresee(data []byte)
}

// lookAhead passes the unapplied entries up to index last to the state machine's Foresee method, if it has that
// method. It applies nothing.
func (g *group) lookAhead(last uint64) error {
	machine, ok := g.sm.(lookaheadMachine)
	for next := g.applied + 1; ok && next <= last; {
		ents, err := g.storage.Entries(next, last+1, turnBytesMax)
		if err != nil {
			return fmt.Errorf("group %d: %w", g.id, err)
		}
		for _, e := range ents {
			data, err := WholeBatch(e)
			if err != nil {
				return fmt.Errorf("group %d: %w", g.id, err)
			}
			machine.Foresee(data)
		}
		next += uint64(len(ents))
	}
	return nil
}
