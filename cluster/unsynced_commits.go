package cluster

import pb "go.etcd.io/raft/v3/raftpb"

// With appendfsync everysec or no, a node confirms entries that are not on its disk yet, so that all machines together
// lose what was acknowledged lately. But a node that is filled gets entries that were acknowledged long ago, and then
// stands in for a disk that has them. So it syncs what comes late. Any follower may be a moment behind the majority:
// that is not late.

// arrivals tells entries that were committed long before they came from those that had just been.
type arrivals struct {
	late uint64         // entries up to here came late
	told [2]heardCommit // what the leader had committed in the tick before this one that had an append, and now
}

type heardCommit struct{ tick, index uint64 }

// lateTicks is after how many ticks an entry is late.
const lateTicks = 2

// noteUnsyncedCommit notes whether the entries of an append come late.
func (g *group) noteUnsyncedCommit(m *pb.Message) {
	if m.GetType() != pb.MsgApp {
		return
	}
	a, now, ents := &g.arrivals, g.n.proc.ticks, m.GetEntries()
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
