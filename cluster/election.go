package cluster

import (
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// election holds a group's election timer, which replaces the timer of the raft library. The library draws its
// timeouts from a global source of randomness that a simulation cannot control, so only leaders call its Tick.
//
// When the leader has been silent for an election timeout, the node forgets the leader (ForgetLeader), and may then
// vote for another node. After a further random time, the node campaigns. Until the leader is forgotten, raft's "in
// lease" check rejects vote requests, as it would with the library's own timer.
type election struct {
	elapsed int // ticks since a leader was heard, a vote was given or a campaign began
	timeout int // ticks after which to campaign

	fastAt  time.Duration // when to campaign early, unless a leader is heard; 0: never
	fastTry int

	yielded int // the number of campaigns skipped in favour of other nodes
}

// fastTries is how often a node campaigns early after the leader's process died. The
// first attempts may fail, as other nodes may not have noticed it yet.
const fastTries = 6

func (g *group) resetTimeout() {
	e := g.n.cfg.ElectionTicks
	g.elapsed, g.timeout = 0, e+g.n.cfg.Rand.IntN(e)
}

func (g *group) tick() {
	if g.isLeader() {
		patience{g}.excuseSilentVoters()
		g.rn.Tick()
		g.refresh()
		return
	}
	g.elapsed++
	silence := g.elapsed - max(g.busyTicks(), patience{g}.extraTicks())
	if g.lead != raft.None && silence >= g.n.cfg.ElectionTicks {
		g.forgetLeader()
	}
	if silence >= g.timeout {
		g.campaign()
	}
}

func (g *group) forgetLeader() {
	_ = g.rn.ForgetLeader()
	g.refresh()
}

// campaign begins an election, if this node may be elected.
func (g *group) campaign() {
	e := g.n.cfg.ElectionTicks
	g.elapsed, g.timeout = 0, e/2+1+g.n.cfg.Rand.IntN(e)
	if !g.isVoter() || g.removed || g.isSoleVoter() && !g.mayLeadAlone() ||
		!g.isSoleVoter() && (g.n.proc.muteTicks > 0 || g.yieldsToOthers()) || !g.mayElect(g.n.Number, g.end()) {
		return
	}
	defer g.guard("campaign")
	_ = g.rn.Campaign()
	g.refresh()
}

// yieldsToOthers reports whether this node should skip a campaign, so that another node can win. A node does so if its
// clock is wrong or if it is stopping. The node skips at most yieldsMax campaigns, because it may be the only node
// that has all entries. That limit does not apply if all voters are stopping, because no leader is needed then.
func (g *group) yieldsToOthers() bool {
	const yieldsMax = 4
	if g.n.clocks.aheadMs == 0 && !g.n.proc.stopping {
		return false
	}
	g.yielded++
	return g.yielded <= yieldsMax || g.n.proc.stopping && !g.n.peers.anyStays(g.conf.GetVoters())
}

// campaignAlone elects a sole voter without a timeout. All committed entries must be
// applied first, as one of them may add a voter.
func (g *group) campaignAlone() {
	if g.role == raft.StateFollower && g.lead == raft.None && g.applied == g.commit && g.isSoleVoter() {
		g.campaign()
	}
}

// muted reports whether the node must ignore the election message m.
//
// A restarted voter does not know which leader it has promised to support, so it takes part in no election for one
// election timeout (invariant I4). The exceptions are a leadership transfer and a vote request from a leader that the
// voter has heard since the restart.
//
// A node that is gone gets no vote, because it may not know of its removal, and would then lead forever. A leaving
// member is not gone yet (invariant M1).
func (g *group) muted(m *pb.Message) bool {
	switch m.GetType() {
	case pb.MsgTimeoutNow:
		return g.n.proc.stopping || g.removed || g.n.clocks.aheadMs != 0 || !g.mayElect(g.n.Number, g.end())
	case pb.MsgVote, pb.MsgPreVote:
		return g.n.proc.muteTicks > 0 && m.GetFrom() != g.heardLeader || g.n.meta.isGone(m.GetFrom()) ||
			!g.mayElect(m.GetFrom(), wal.End{Term: m.GetLogTerm(), Index: m.GetIndex()})
	}
	return false
}

// heard restarts the election timer if m came from the leader, or got this node's vote.
func (g *group) heard(m *pb.Message) {
	switch m.GetType() {
	case pb.MsgApp, pb.MsgHeartbeat, pb.MsgSnap:
		if m.GetTerm() == g.term && g.lead == m.GetFrom() {
			g.resetTimeout()
			g.fastAt, g.fastTry, g.yielded = 0, 0, 0
		}
	case pb.MsgVote:
		if m.GetTerm() == g.term && g.vote == m.GetFrom() {
			g.resetTimeout()
		}
	case pb.MsgHeartbeatResp:
		if g.isLeader() {
			g.newTermFor(g.n.peers.byNumber[m.GetFrom()])
		}
	}
}

// leaderDied lets the node campaign soon: the leader's port refuses connections, so
// its process is gone. PreVote keeps a wrong guess harmless.
func (g *group) leaderDied() {
	if g.isLeader() || g.n.cfg.NoFastFailover {
		return
	}
	g.forgetLeader()
	g.fastTry = 0
	g.fastAfter(3)
}

func (g *group) fastAfter(ticks int) {
	d := time.Duration(g.n.cfg.TickMs) * time.Millisecond
	g.fastAt = g.n.proc.now.Mono + 1 + time.Duration(g.n.cfg.Rand.Int64N(int64(ticks)*int64(d)))
}

func (g *group) fastFailover() {
	if g.fastAt == 0 || g.n.proc.now.Mono < g.fastAt {
		return
	}
	g.fastAt = 0
	if g.lead != raft.None || g.role == raft.StateCandidate {
		return
	}
	g.campaign()
	g.fastTry++
	if g.fastTry < fastTries && g.isVoter() {
		g.fastAfter(4)
	}
}
