package cluster

import (
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// fastBootstrap makes test clusters form quickly. Forming a cluster normally takes some ten ticks. While Config.Hurry
// returns an interval, the steps (discovery, dialling, membership changes) run at that interval instead. Each step is
// safe at any time. Timeouts are unchanged, so that a busy machine causes no election.
type fastBootstrap struct {
	nextAt time.Duration // the time of the next step; 0: fast bootstrap is off

	cfg       *Config
	proc      *process
	groups    *replicas
	peers     *peers
	transport *transport
	discovery *discovery
	readiness *readiness
}

// turn runs the steps that form a cluster at the interval of Config.Hurry, without waiting for a tick, so that test
// clusters start quickly.
func (h *fastBootstrap) turn() {
	now := h.proc.now.Mono
	if h.cfg.Hurry == nil || now < h.nextAt {
		return
	}

	interval := h.cfg.Hurry()
	h.nextAt = 0
	if interval == 0 {
		return
	}
	h.nextAt = now + interval

	h.discovery.skipBackoff()
	if len(h.groups.all) == 0 {
		return
	}

	h.peers.update()
	for _, p := range h.peers.byNumber {
		p.dial.skipBackoff()
	}
	h.transport.dial()

	h.readiness.tick()
	h.readiness.sendNews()

	for _, g := range h.groups.all {
		if g.snapshots.isWanted && g.snapshots.failedAt == 0 {
			g.snapshots.take()
		}
		g.reconciler.reconcile()
		g.sendHeartbeats()
	}
}

// sendHeartbeats makes a leader send heartbeats now. The replies make raft retry replication to a new member.
func (g *group) sendHeartbeats() {
	if g.isLeader() && !g.isSoleMember() {
		g.stepOwn(&pb.Message{Type: pb.MsgBeat.Enum(), From: new(raft.LocalApplyThread)})
	}
}
