package cluster

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/pings"
)

// fitness ranks a voter as a candidate for the leadership of a group. Handicaps, such as a slow disk or network, are
// compared first. The configured priority decides among voters with the same handicaps. A leader transfers its
// leadership whenever another voter has a higher rank (leadership.go).
//
// The rank has hysteresis: the leader gets a handicap only for a large and lasting disadvantage (ownHandicaps), while
// a follower gets the same handicap for a smaller or momentary disadvantage (peerHandicaps). Two similar nodes
// therefore never pass the leadership back and forth.
type fitness struct {
	handicaps handicaps
	priority  int
}

// compare returns a positive number if f is the higher rank, and 0 if the ranks are equal.
func (f fitness) compare(other fitness) int {
	return cmp.Or(cmp.Compare(other.handicaps, f.handicaps), cmp.Compare(f.priority, other.priority))
}

// handicaps is a bit set of reasons why a voter should not lead. Each bit outweighs all lower bits together, so sets
// are compared as numbers.
type handicaps uint16

const (
	slowForwarding handicaps = 1 << iota // forwarded writes queue up on their way to the node (congestion.go)
	missesLearner                        // the node cannot reach a learner that another voter reaches
	missesVoter                          // the node cannot reach a voter that another voter reaches
	slowNetwork
	slowDisk
	wrongClock
	longLag // the node's log is so far behind that writes would wait for it to catch up

	// losesVote means that the node is about to stop being a voter. This handicap and all higher ones are urgent: a
	// leader with such a handicap cannot continue to lead.
	losesVote
	stalledDisk
	stopsSoon
	fullDisk
	exhaustedDisk // the log's reserve is used up too, so the node cannot store any entry (unblocking.go)
	stopsNow
	deposed // an operator wants any other leader
)

// advantages maps a leader's handicap to the phrase with which the server log explains why the successor is better.
// Transfers that an operator or a membership change has caused need no explanation, and have no phrase.
var advantages = map[handicaps]string{
	0:              "a higher leader-priority",
	slowForwarding: "a faster inbound link",
	missesLearner:  "connections to more learners",
	missesVoter:    "connections to more voters",
	slowNetwork:    "a faster network",
	slowDisk:       "a faster disk",
	wrongClock:     "a correct clock",
	stalledDisk:    "a faster disk",
	fullDisk:       "free disk space",
	exhaustedDisk:  "free disk space",
}

func (h handicaps) isUrgent() bool { return h >= losesVote }

// worst returns the most severe handicap in the set, which is its highest bit, or 0 for an empty set.
func (h handicaps) worst() handicaps { return handicaps(1 << bits.Len16(uint16(h)) >> 1) }

// when returns h if the condition holds, and otherwise the empty set.
func (h handicaps) when(condition bool) handicaps {
	if condition {
		return h
	}
	return 0
}

const (
	// A leader's disk or network is slow if it takes leaderFactor times as long as that of other voters. For a
	// follower, followerFactor is enough.
	leaderFactor   = 4
	followerFactor = 2

	longLagBytes = 16 << 20
	// calmTimeouts is the number of election timeouts without a slow leader after which a node forgets the delay that
	// it had as the leader (networkReport.asLeader).
	calmTimeouts = 60
	// retryTimeouts is the number of election timeouts after which a former leader always forgets the network delay
	// for which it gave up the leadership, because its links may have recovered. The time doubles whenever the node
	// proves to be a slow leader again.
	retryTimeouts = 120
)

// ownHandicaps returns the reasons why this node, the current leader of g, should not lead, such as a slow disk or
// network.
func (ls *leadership) ownHandicaps(g *group, c *contest) handicaps {
	w := ls.writer
	disk := stalledDisk.when(w.stalled() >= paceHangs) | slowDisk.when(w.staysSlow())
	hasFasterDisk := func(v uint64) bool {
		p := ls.peers.byNumber[v]
		return ls.misses(g, ls.id.Number, v) ||
			p != nil && p.up() && p.disk&diskStalled == 0 && p.syncMean > 0 && p.syncMean*leaderFactor < w.syncTime()
	}
	if disk != 0 && !g.hasQuorumOf(hasFasterDisk) {
		disk = 0 // the disks may share the cause, and the next leader would commit no sooner
	}
	delay := ls.quorumDelay(g, ls.id.Number).Shortest
	isHarmful := delay >= ls.toleratedDelay(ls.mayBeDistant(g, c)) || ls.starvesVoter(g.conf.GetVoters(), &g.catchUp)
	isFar := isHarmful && delay < pings.Endless &&
		slices.ContainsFunc(g.conf.GetVoters(), func(v uint64) bool { return ls.hasFasterNetwork(g, v, delay) })
	missed := ls.missedMembers(g, ls.id.Number)
	if missed == 0 {
		c.connectedAt = ls.proc.ticks
	}
	return disk | stopsNow.when(ls.proc.stopping) | fullDisk.when(w.noSpace) | wrongClock.when(ls.clocks.aheadMs != 0) |
		slowNetwork.when(isFar) | missed.when(ls.proc.ticks-c.connectedAt > pings.Samples*pingTicks) |
		slowForwarding.when(ls.delaysForwarding(g, ls.id.Number)) | exhaustedDisk.when(w.isExhausted)
}

// peerHandicaps returns the reasons why follower p should not lead g. match is the follower's match index, and own
// holds the handicaps of this node, which is the leader.
func (ls *leadership) peerHandicaps(g *group, p *peer, match uint64, own handicaps) handicaps {
	ownDelay, delay := ls.quorumDelay(g, ls.id.Number), ls.quorumDelay(g, p.number).Shortest
	isFar := delay >= ls.toleratedDelay(p.candidacy.Priority > 0)/followerFactor && delay < pings.Endless &&
		delay > followerFactor*ownDelay.Longest
	if own&slowNetwork != 0 {
		isFar = !ls.hasFasterNetwork(g, p.number, ownDelay.Shortest)
	}
	// A node of an older version reports no connections, so that node counts as connected like the leader.
	missed := own & (missesLearner | missesVoter)
	if len(p.network.trips) > 0 {
		missed = ls.missedMembers(g, p.number)
	}
	wanted, lags := g.voters(), g.catchUp.bytesAfter(match) > longLagBytes || g.catchUp.isOutpaced(p.number)
	return fullDisk.when(p.noSpace) | stopsSoon.when(p.phase >= stopping) | stalledDisk.when(p.disk&diskStalled != 0) |
		losesVote.when(len(wanted) > 0 && !slices.Contains(wanted, p.number)) |
		longLag.when(lags) | slowDisk.when(ls.isSlow(g, p.syncMean)) |
		slowNetwork.when(isFar) | missed | slowForwarding.when(ls.delaysForwarding(g, p.number)) |
		exhaustedDisk.when(p.disk&diskExhausted != 0)
}

// isSlow reports whether a follower's sync time is long, and much longer than the times of most voters.
func (ls *leadership) isSlow(g *group, syncTime time.Duration) bool {
	return syncTime >= ls.tickLength()/4 && g.hasQuorumOf(func(number uint64) bool {
		took := ls.writer.syncTime()
		if other := ls.peers.byNumber[number]; other != nil {
			took = other.syncMean
		}
		return took*followerFactor < syncTime
	})
}

// toleratedDelay returns the round-trip time to a quorum below which a leader's network never counts as slow. The
// limit is higher for a leader that an operator prefers, which may be far from the other voters on purpose, in order
// to be near the clients.
func (ls *leadership) toleratedDelay(isPreferred bool) time.Duration {
	syncs := 2 * ls.writer.latency.mean // a ping can wait for a sync at both nodes
	if isPreferred {
		return syncs + 4*ls.tickLength()
	}
	return syncs + ls.tickLength()/4
}

// mayBeDistant reports whether this leader may be far from its quorum on purpose: it has a leader priority, or an
// operator chose it although it has always been distant. If the chosen node once had fast round trips to a quorum, a
// later delay is not considered intentional.
func (ls *leadership) mayBeDistant(g *group, c *contest) bool {
	isNear := func(v uint64) bool {
		p := ls.peers.byNumber[v]
		return v == ls.id.Number || p != nil && p.up() && p.link.pings.Fastest < ls.toleratedDelay(false)
	}
	return ls.priority > 0 || ls.isChosen(g, c) && !g.hasQuorumOf(isNear)
}

// hasFasterNetwork reports whether even the slowest recent round trip of a peer to a quorum was much shorter than
// the leader's delay.
func (ls *leadership) hasFasterNetwork(g *group, number uint64, leaderDelay time.Duration) bool {
	p := ls.peers.byNumber[number]
	return p != nil && max(ls.quorumDelay(g, number).Longest, p.network.asLeader)*leaderFactor < leaderDelay
}

// missedMembers returns missesVoter or missesLearner, or both, if the given node cannot reach members that another
// voter reaches steadily. The clients of those members would get no service while that node leads. An unreachable
// learner of group 0 may also be the leader of a shard, which would then not learn of database moves.
func (ls *leadership) missedMembers(g *group, number uint64) handicaps {
	isMissed := func(member uint64) bool { return ls.misses(g, number, member) }
	// A new member counts as a learner even before it is in the Raft configuration. Only a leader that can reach the
	// member adds it, so the member could otherwise wait forever.
	isMissedLearner := func(r NodeRecord) bool {
		return ls.meta.holds(g.id, &r) && !slices.Contains(g.conf.GetVoters(), r.Number) && isMissed(r.Number)
	}
	return missesVoter.when(slices.ContainsFunc(g.conf.GetVoters(), isMissed)) |
		missesLearner.when(slices.ContainsFunc(ls.meta.Nodes, isMissedLearner))
}

// misses reports whether the node with the given number cannot reach member, although another voter reaches member
// steadily. A leader knows nothing about the disk of such a member, and must presume that the disk works, because the
// member may complete a healthy quorum for a successor.
func (ls *leadership) misses(g *group, number, member uint64) bool {
	isReachedBy := func(v uint64) bool {
		if v == member {
			return false
		}
		trip, _ := ls.measuredBy(v, member)
		return trip.Longest < pings.Endless
	}
	if p := ls.peers.byNumber[member]; number == ls.id.Number && p != nil && ls.reaches(member) && ls.peers.hears(p) {
		return false // both links work, although the member's messages may wait behind a large write that it forwards
	}
	return member != number && !ls.isConnected(number, member) && slices.ContainsFunc(g.conf.GetVoters(), isReachedBy)
}

// isConnected reports whether one node exchanges messages with another node. This node does not judge its own links by
// their pings, because a leader's pings wait for seconds behind the entries for a slow follower, as those of any other
// leader would.
func (ls *leadership) isConnected(from, to uint64) bool {
	if from == ls.id.Number {
		p := ls.peers.byNumber[to]
		return p != nil && p.up() && ls.proc.ticks-p.heardTick <= 2*silentTicks
	}
	_, isReached := ls.measuredBy(from, to)
	return isReached
}

// noteDelayAsLeader records the round-trip time to a quorum that makes this node give up the leadership. The node
// reports this time to its peers for a while, so that the leadership does not return at once.
func (ls *leadership) noteDelayAsLeader(delay time.Duration) {
	if ls.delayAsLeader == 0 {
		ls.retryAt = ls.proc.ticks + ls.timeouts(retryTimeouts)<<min(ls.slowTenures, doublingsMax)
		ls.slowTenures++
	}
	ls.delayAsLeader, ls.slowLeaderAt = delay, ls.proc.ticks
}

// forgetDelayAsLeader discards the slow round-trip time that this node measured when it last led, so that the node may
// lead again. It does so at the tick retryAt, or once the data group's current leader has had a fast network for a
// while. In the second case, the load that saturated the links has ended, or the fault was only in this node's links.
func (ls *leadership) forgetDelayAsLeader(g *group) {
	if ls.proc.ticks >= ls.retryAt {
		ls.delayAsLeader = 0
	}
	isSaturated := func(v uint64) bool { return ls.isSaturated(netPath{g.lead, v}) }
	switch {
	case ls.slowTenures == 0 || g.id == 0 || !slices.Contains(g.conf.GetVoters(), g.lead):
	case ls.quorumDelay(g, g.lead).Shortest >= ls.toleratedDelay(false),
		slices.ContainsFunc(g.conf.GetVoters(), isSaturated):
		ls.slowLeaderAt = ls.proc.ticks
	case ls.proc.ticks-ls.slowLeaderAt > ls.timeouts(calmTimeouts):
		ls.delayAsLeader, ls.slowTenures = 0, 0
	}
}
