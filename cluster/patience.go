package cluster

import (
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// patientMachine is a state machine that knows when healthy nodes may be silent for longer than an election timeout,
// as during a command with millions of arguments.
type patientMachine interface {
	ExtraTimeout(now time.Duration) time.Duration
}

// extraTimeout returns by how much the timeouts for elections, proposals and reads are longer at present. The result
// applies to all groups of the node, because they share one event loop.
func (rs *replicas) extraTimeout(now time.Duration) (extra time.Duration) {
	for _, g := range rs.all {
		if m, ok := g.sm.(patientMachine); ok {
			extra = max(extra, m.ExtraTimeout(now))
		}
	}
	return extra
}

// patience extends a group's election timeout while a state machine expects long commands, during which healthy nodes
// are silent (patientMachine).
type patience struct{ g *group }

func (pt patience) extraTicks() int {
	return int(pt.g.n.proc.extraTimeout.Milliseconds()) / pt.g.n.cfg.TickMs
}

// excuseSilentVoters keeps a leader from stepping down (CheckQuorum) while the election timeout is extended. The raft
// library cannot change its timeout, so this function fakes a heartbeat response from each voter that was heard within
// the extension. A response without a context only marks its sender as active: it confirms no read and commits no
// entry.
func (pt patience) excuseSilentVoters() {
	g := pt.g
	extra := pt.extraTicks()
	if extra == 0 {
		return
	}
	for _, number := range g.conf.GetVoters() {
		if p := g.n.peers.byNumber[number]; p != nil && p.up() && g.n.proc.ticks-p.heardTick <= uint64(extra) {
			// Raft returns an error only for a sender that is not a member, which needs no excuse.
			_ = g.rn.Step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: new(number), Term: new(g.term)})
		}
	}
}
