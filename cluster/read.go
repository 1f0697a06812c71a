package cluster

import (
	"encoding/binary"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// reads makes local reads linearizable with Raft's ReadIndex protocol. Reads are batched into rounds, each of which
// needs one request, and a new read joins the next round. The reads of a round may run when the leader has confirmed
// the round (readquorum.go) and the entries up to the round's index are applied. This does not depend on clocks (I7).
// If the leader changes or messages are lost, the node asks again.
//
// Several rounds may be under way, so that a read does not wait for the round trip of earlier reads. A reply to any
// attempt of a round confirms that round and all earlier ones, since all their reads began before the attempt.
type reads struct {
	gather      uint64 // number of the next round
	waiting     bool   // the next round has reads
	nextIsProbe bool   // only Serving.ProbeRead waits for the next round

	rounds   [roundsMax]readRound // the oldest first
	inFlight int                  // the number of elements of rounds that are in use

	readIndex uint64        // the highest index of a confirmed round
	roundTrip time.Duration // moving average of the time that the confirmation of a round takes

	awaitedDisksAt time.Duration // when a round last waited for a stall of the quorum's disks

	// early holds each follower's latest ReadIndex request that arrived before this leader had applied an entry of its
	// own term.
	early []*pb.Message
}

// readRound is one ReadIndex request in progress, which is shared by a batch of reads.
type readRound struct {
	number  uint64
	begun   time.Duration // time of the first attempt
	asked   time.Duration // time of the last attempt; -1: the present leader was not asked yet
	isProbe bool          // the round is only a health check, and no client waits for it

	confirmed bool
	index     uint64 // the round's reads may run once this entry is applied
	term      uint64 // the term of the leader that confirmed the round
}

const (
	roundsMax = 8
	// roundsPerTrip is the number of ReadIndex requests that may start within one round-trip time, so a read waits at
	// most a quarter of a round trip for its request to start.
	roundsPerTrip = 4
	// roundGapMin is the minimum interval between overlapping ReadIndex requests. It keeps the batches of reads large
	// on a fast network, where CPU time limits the read rate.
	roundGapMin = 500 * time.Microsecond
)

// Read reports whether a linearizable read may run at once. If not, the read must wait until Config.ReadsReady is
// called with the returned ticket or a later ticket.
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
	if n.writer.mode.NoteRead(n.proc.ticks) {
		n.outbox.announceReaders()
	}
	if g.readable() {
		return 0, true
	}
	g.waiting, g.nextIsProbe = true, false
	return g.gather, false
}

// readable reports whether a local read is linearizable without a ReadIndex request: this node is the leader and the
// only voter, and has applied all committed entries.
func (g *group) readable() bool { return g.leadsAndIsLevel() && g.isSoleVoter() }

// leadsAndIsLevel reports whether this node believes that it is the leader, and has applied all committed entries.
func (g *group) leadsAndIsLevel() bool {
	return g.leaderReady() && g.applied == g.commit && !g.isBehind()
}

// nextRoundAt returns the earliest time at which the next ReadIndex request may start. ok is false if no request
// should start, for example because no read is waiting or roundsMax requests are in flight.
func (r *reads) nextRoundAt() (at time.Duration, ok bool) {
	switch {
	case !r.waiting || r.inFlight == roundsMax:
		return 0, false
	case r.inFlight == 0:
		return 0, true
	}
	last := &r.rounds[r.inFlight-1]
	if last.isProbe { // a probe must not delay clients
		return 0, !r.nextIsProbe
	}
	return last.begun + max(roundGapMin, r.roundTrip/roundsPerTrip), true
}

// startRead begins a ReadIndex round for the waiting reads, or repeats the request of the newest unconfirmed round.
func (g *group) startRead() {
	g.answerEarly()
	now := g.n.proc.now.Mono
	if at, ok := g.nextRoundAt(); ok && now >= at {
		g.rounds[g.inFlight] = readRound{number: g.gather, begun: now, asked: -1, isProbe: g.nextIsProbe}
		g.inFlight, g.gather, g.waiting = g.inFlight+1, g.gather+1, false
	}
	if g.inFlight == 0 || g.lead == raft.None {
		return
	}
	r, again := &g.rounds[g.inFlight-1], time.Duration(g.n.cfg.TickMs*g.n.cfg.ElectionTicks/2)*time.Millisecond
	switch {
	case r.confirmed, r.asked >= 0 && now-r.asked < again:
	case g.isLeader() && !g.leaderReady():
		// Until a leader has committed an entry of its own term, it may not know all that is committed.
	case g.isLeader() && g.isSoleVoter(): // no other node can have committed more
		g.confirmRounds(r.number, g.commit, g.term)
	default:
		r.asked = now
		defer g.guard("read index")
		g.rn.ReadIndex(r.context(g.n.proc.incarnation))
	}
}

// readContextSize is the size in bytes of the context of a ReadIndex request: the process's incarnation and the number
// of the round, 8 bytes each. A request that is only a health check has one more byte. The incarnation keeps a reply
// that was meant for this node's previous process from confirming a new round.
const readContextSize = 16

func (r *readRound) context(incarnation uint64) []byte {
	ctx := binary.LittleEndian.AppendUint64(make([]byte, 0, readContextSize+1), incarnation)
	ctx = binary.LittleEndian.AppendUint64(ctx, r.number)
	if r.isProbe {
		ctx = append(ctx, 0)
	}
	return ctx
}

// isForClients reports whether a follower's MsgReadIndex was sent for client reads, as opposed to a health check.
func isForClients(m *pb.Message) bool { return len(m.GetEntries()[0].GetData()) == readContextSize }

// readConfirmed handles raft's reply to a ReadIndex request, which confirms that round of reads and all earlier
// rounds.
func (g *group) readConfirmed(rs raft.ReadState) {
	if len(rs.RequestCtx) < readContextSize || binary.LittleEndian.Uint64(rs.RequestCtx) != g.n.proc.incarnation {
		return
	}
	number := binary.LittleEndian.Uint64(rs.RequestCtx[8:])
	for i := range g.inFlight {
		if r := &g.rounds[i]; r.number == number && !r.confirmed && r.asked == r.begun {
			g.noteRoundTrip(g.n.proc.now.Mono - r.begun)
		}
	}
	g.confirmRounds(number, rs.Index, g.term)
}

func (r *reads) noteRoundTrip(d time.Duration) {
	if r.roundTrip == 0 || d < r.roundTrip/2 { // one slow round must not space out the next ones for long
		r.roundTrip = d
	}
	r.roundTrip += (d - r.roundTrip) / 4
}

// confirmRounds records the read index and the leader's term in all unconfirmed read rounds up to the given round
// number.
func (r *reads) confirmRounds(number, index, term uint64) {
	for i := range r.inFlight {
		if round := &r.rounds[i]; round.number <= number && !round.confirmed {
			round.confirmed, round.index, round.term = true, index, term
			r.readIndex = index
		}
	}
}

func (r *reads) reissueReads() {
	if r.inFlight != 0 {
		r.rounds[r.inFlight-1].asked = -1
	}
}

// endRounds removes the n oldest ReadIndex rounds. It returns the number of the newest removed round, which is the
// ticket that Node.Read gave to that round's reads.
func (r *reads) endRounds(n int) (ticket uint64) {
	ticket = r.rounds[n-1].number
	r.inFlight = copy(r.rounds[:], r.rounds[n:r.inFlight])
	return ticket
}

// finishReads calls Config.ReadsReady for the batches of reads whose read index is confirmed and applied. It returns
// true if it has released any reads and further reads are waiting for a new ReadIndex request.
func (g *group) finishReads() bool {
	for n := g.inFlight; n > 0 && !g.unloaded; n-- {
		// With appliedTerm, the leader has committed an entry of its term (L4).
		if r := &g.rounds[n-1]; r.confirmed && g.applied >= r.index && g.appliedTerm >= r.term {
			g.n.cfg.ReadsReady(g.id, g.endRounds(n))
			return g.waiting
		}
	}
	return false
}

// expireReads fails the linearizable reads that have waited too long for their read index, with ErrNoLeader.
func (g *group) expireReads() {
	now, hold, n := g.n.proc.now.Mono, time.Duration(g.n.cfg.HoldMs)*time.Millisecond+g.n.proc.extraTimeout, 0
	if g.inFlight > 0 && g.n.writer.awaitsDisks(g) {
		g.awaitedDisksAt = now // as for proposals: no other node would answer sooner
	}
	for ; n < g.inFlight; n++ {
		if begun := g.rounds[n].begun; now-max(begun, g.awaitedDisksAt) <= hold && now-begun <= holdMaxFactor*hold {
			break
		}
	}
	if n > 0 {
		g.n.cfg.ReadsFailed(g.id, g.endRounds(n), ErrNoLeader)
	}
}
