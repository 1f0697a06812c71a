package cluster

import (
	"encoding/binary"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// reads makes local reads linearizable, many with one round of messages. A read joins
// the next round; at most one round is under way. The reads of a round may run when
// raft has confirmed it (the leader still led after the round began) and the entries up
// to the round's index are applied. This does not depend on clocks (I7). If the leader
// changes or messages are lost, the node asks again. A reply to any attempt confirms the
// round, since all its reads began before the first.
type reads struct {
	gather   uint64        // number of the next round
	waiting  bool          // the next round has reads
	inFlight uint64        // number of the round under way; 0: none
	begun    time.Duration // time of the first attempt
	asked    time.Duration // time of the last attempt; -1: the present leader was not asked yet
	index    uint64        // its reads run when this entry is applied
	term     uint64        // of the leader that confirmed the round
	indexed  bool          // raft has confirmed the round: index is known

	nextIsProbe bool // only Serving.ProbeRead waits for the next round
	isProbe     bool // the same for the round under way

	early []*pb.Message // what followers asked before this leader had applied an entry of its term: each one's last
}

// Read reports whether a linearizable read may run at once. If not, it may when
// ReadsReady gets the ticket.
func (n *Node) Read(group uint32) (ticket uint64, now bool) {
	g := n.groups.byID(group)
	if g == nil || g.removed {
		ticket := uint64(0)
		if g != nil {
			ticket = g.gather
		}
		n.proc.nextTurn(func() { n.cfg.ReadsFailed(group, ticket, ErrNotMember) })
		return ticket, false
	}
	if g.readable() {
		return 0, true
	}
	g.waiting, g.nextIsProbe = true, false
	return g.gather, false
}

// readable reports whether the state here is linearizable without a round: this node
// alone decides what is committed, and has applied all of it.
func (g *group) readable() bool {
	return g.leaderReady() && g.isSoleVoter() && g.applied == g.commit && !g.isBehind()
}

// answerEarly lets followers' rounds begin that have waited for this leader. Followers ask again only after a while.
func (g *group) answerEarly() {
	if len(g.early) == 0 || g.isLeader() && !g.leaderReady() {
		return
	}
	for _, m := range g.early {
		if g.isLeader() { // else they ask the next one
			g.step(m)
		}
	}
	g.early = nil
}

// startRead begins the next round, or asks again for the one under way.
func (g *group) startRead() {
	g.answerEarly()
	if g.inFlight == 0 && g.waiting {
		g.inFlight, g.begun, g.asked, g.indexed = g.gather, g.n.proc.now.Mono, -1, false
		g.gather, g.waiting, g.isProbe = g.gather+1, false, g.nextIsProbe
	}
	if g.inFlight == 0 || g.indexed || g.lead == raft.None {
		return
	}
	again := time.Duration(g.n.cfg.TickMs*g.n.cfg.ElectionTicks/2) * time.Millisecond
	if g.asked >= 0 && g.n.proc.now.Mono-g.asked < again {
		return
	}
	// Until a leader has committed an entry of its own term, it may not know all that is committed.
	if g.isLeader() && !g.leaderReady() {
		return
	}
	if g.isLeader() && g.isSoleVoter() { // no other node can have committed more
		g.index, g.reads.term, g.indexed = g.commit, g.term, true
		return
	}
	g.asked = g.n.proc.now.Mono
	ctx := make([]byte, readContextSize, readContextSize+1)
	if g.isProbe {
		ctx = append(ctx, 0)
	}
	binary.LittleEndian.PutUint64(ctx, g.n.proc.incarnation)
	binary.LittleEndian.PutUint64(ctx[8:], g.inFlight)
	defer g.guard("read index")
	g.rn.ReadIndex(ctx)
}

// readContextSize is the size of the context of a round: incarnation 8 | number of the round 8. A round that only
// probes has one more byte.
const readContextSize = 16

// isForClients reports whether clients wait for the round that a follower's MsgReadIndex asks for.
func isForClients(m *pb.Message) bool { return len(m.GetEntries()[0].GetData()) == readContextSize }

// readConfirmed notes raft's reply. It contains the incarnation, so that a reply to this
// node's process before a restart confirms no new round.
func (g *group) readConfirmed(rs raft.ReadState) {
	if len(rs.RequestCtx) < readContextSize ||
		binary.LittleEndian.Uint64(rs.RequestCtx) != g.n.proc.incarnation ||
		binary.LittleEndian.Uint64(rs.RequestCtx[8:]) != g.inFlight || g.inFlight == 0 || g.indexed {
		return
	}
	g.index, g.reads.term, g.indexed = rs.Index, g.term, true
}

func (g *group) reissueReads() {
	if g.inFlight != 0 && !g.indexed {
		g.asked = -1
	}
}

// finishReads lets the reads of a confirmed round run once its index is applied. It
// reports whether another round can begin.
func (g *group) finishReads() bool {
	if g.unloaded {
		return false
	}
	if g.inFlight == 0 || !g.indexed || g.applied < g.index || g.appliedTerm < g.reads.term { // the leader has committed an entry of its term
		return false
	}
	ticket := g.inFlight
	g.inFlight = 0
	g.n.cfg.ReadsReady(g.id, ticket)
	return g.waiting
}

// expireReads fails the reads of a round that was not confirmed in time.
func (g *group) expireReads() {
	hold := time.Duration(g.n.cfg.HoldMs) * time.Millisecond
	if g.inFlight != 0 && g.n.proc.now.Mono-g.begun > hold {
		ticket := g.inFlight
		g.inFlight = 0
		g.n.cfg.ReadsFailed(g.id, ticket, ErrNoLeader)
	}
}
