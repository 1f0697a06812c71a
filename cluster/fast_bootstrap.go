package cluster

import (
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// fastBootstrap takes the steps towards a whole cluster more often than once per tick, while Config.Hurry asks for
// that: a cluster takes some ten ticks to begin, which is long for one that a test starts. Each step is safe at any
// time. Timeouts stay as they are, so that a busy machine causes no election.
type fastBootstrap struct {
	nextAt time.Duration // of the next step; 0: there is no hurry

	cfg       *Config
	proc      *process
	groups    *replicas
	peers     *peers
	transport *transport
	discovery *discovery
	readiness *readiness
}

func (h *fastBootstrap) turn() {
	now := h.proc.now.Mono
	if h.cfg.Hurry == nil || now < h.nextAt {
		return
	}
	pause := h.cfg.Hurry()
	if h.nextAt = 0; pause == 0 {
		return
	}
	h.nextAt, h.discovery.nextAt = now+pause, 0
	if len(h.groups.all) == 0 {
		return
	}
	h.peers.update()
	for _, p := range h.peers.byNumber {
		p.nextAt = 0
	}
	h.transport.dial()
	h.readiness.tick()
	h.readiness.sendNews()
	for _, g := range h.groups.all {
		if g.snapWanted && g.snapFailed == 0 {
			g.takeSnapshot()
		}
		g.reconcile()
		g.beat()
	}
}

// beat has a leader send heartbeats now. Their replies make it try again to fill a new member.
func (g *group) beat() {
	if g.isLeader() && !g.isSoleMember() {
		// Raft takes this message only from what is a part of the node. It has no error.
		_ = g.rn.Step(&pb.Message{Type: pb.MsgBeat.Enum(), From: new(raft.LocalApplyThread)})
	}
}
