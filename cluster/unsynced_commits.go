package cluster

import pb "go.etcd.io/raft/v3/raftpb"

// With appendfsync everysec or no, a node confirms entries that are not on its disk yet, so a power loss on all
// machines loses the recently acknowledged writes. But a node that is catching up receives entries that were
// acknowledged long ago, and may then replace a node that has them on disk. So it syncs such late entries before it
// confirms them. Entries do not count as late if the follower is only a moment behind the majority.

// arrivals lets a follower detect late entries, which were committed long before it received them. The follower syncs
// late entries regardless of appendfsync.
type arrivals struct {
	g *group

	late uint64         // the index of the last entry that arrived late
	told [2]heardCommit // the leader's commit index in the last two ticks that had an append, older first
}

type heardCommit struct{ tick, index uint64 }

// lateTicks is the longest pause between appends, in ticks, after which a follower still assumes that the committed
// entries in an append were committed only just now.
const lateTicks = 2

// termChanged forgets the commit indexes of the previous leader.
func (a *arrivals) termChanged() { a.told = [2]heardCommit{} }

// noteAppend checks whether the append m carries entries that were committed well before it arrived. It
// records them in a.late, so that they are synced regardless of appendfsync.
func (a *arrivals) noteAppend(m *pb.Message) {
	if m.GetType() != pb.MsgApp {
		return
	}
	now := a.g.n.proc.ticks
	ents := m.GetEntries()
	if a.told[1].tick != now {
		a.told = [2]heardCommit{a.told[1], {now, m.GetCommit()}}
	}
	if len(ents) == 0 || m.GetCommit() < ents[0].GetIndex() {
		return
	}
	if before := a.told[0]; before.tick == 0 || now-before.tick > lateTicks || ents[0].GetIndex() <= before.index {
		a.late = max(a.late, min(m.GetCommit(), ents[len(ents)-1].GetIndex()))
	}
}
