package cluster

import (
	"maps"
	"slices"
	"time"
)

// congestion records the network paths on which messages to a leader have recently queued up.
//
// A leader with little inbound bandwidth still commits quickly, because acknowledgements are small, but the writes
// that a follower forwards queue up. If each connection has its own queue, only the pings of that follower show the
// delay, and the delay to the nearest quorum (quorumDelay) stays short. Distance delays the pings of both nodes alike,
// so a path from one node to another is congested if the first node's pings take much longer than the second node's
// pings.
//
// The bottleneck may also be the sender's outbound link, and only a handover can tell. The sender therefore never
// becomes the successor, and all nodes remember the congested paths, so that the leadership does not return.
type congestion map[netPath]uint64 // the last tick at which each path was congested

// netPath is the direction from one node to another node.
type netPath struct{ from, to uint64 }

// congestionTimeouts is the number of election timeouts for which a congested path is remembered.
const congestionTimeouts = 600

// queueingDelay returns the ping time that p.from measures to p.to, if it is more than factor times the ping time
// measured in the opposite direction. Such an asymmetry indicates queueing. Otherwise the result is 0.
func (ls *leadership) queueingDelay(p netPath, factor time.Duration) time.Duration {
	if p.from == p.to {
		return 0
	}
	there, isAnswered := ls.measuredBy(p.from, p.to)
	if ls.isConnected(ls.id.Number, p.from) && ls.reaches(p.from) {
		// The longest queues yield no samples. The sender leaves a silent peer out of its reports, and the reports can
		// wait in the queue too. The leader waits longer for a report than its followers, so that the successor already
		// remembers the congested path. Older versions send no reports at all.
		report := &ls.peers.byNumber[p.from].network
		isOverdue := ls.proc.ticks-report.listedAt > uint64(factor)*silentTicks
		if len(report.trips) > 0 && (isOverdue || !isAnswered && p.to != ls.id.Number) {
			there.Shortest = 2 * silentTicks * ls.tickLength()
		}
	}
	if back, _ := ls.measuredBy(p.to, p.from); there.Shortest <= factor*back.Longest {
		return 0
	}
	return there.Shortest
}

// watchCongestion runs once per tick for each group, and records the congested paths to the group's leader.
func (ls *leadership) watchCongestion(g *group, c *contest) {
	now := ls.proc.ticks
	maps.DeleteFunc(c.congestion, func(_ netPath, at uint64) bool { return now-at > ls.timeouts(congestionTimeouts) })
	for _, v := range g.conf.GetVoters() {
		if p := (netPath{v, g.lead}); ls.queueingDelay(p, followerFactor) >= ls.toleratedDelay(false) {
			c.congestion[p] = now
		}
	}
}

// delaysForwarding reports whether the node with the given number would, as the leader, receive forwarded writes
// slowly. That is the case if some voter's writes queue up on their way to the current leader, which is this node, and
// would not reach the given node any sooner. number may be this node's own.
func (ls *leadership) delaysForwarding(g *group, number uint64) bool {
	c := ls.contest(g.id)
	return slices.ContainsFunc(g.conf.GetVoters(), func(sender uint64) bool {
		delay := ls.queueingDelay(netPath{sender, ls.id.Number}, leaderFactor)
		if delay < ls.toleratedDelay(ls.mayBeDistant(g, c)) {
			return false
		}
		trip, _ := ls.measuredBy(sender, number)
		return number == sender || c.congestion[netPath{sender, number}] != 0 || trip.Longest*leaderFactor >= delay
	})
}

// isCongested reports whether messages to or from a connected peer take much longer than the distance explains.
func (ls *leadership) isCongested(p *peer) bool {
	back, _ := ls.measuredBy(p.number, ls.id.Number)
	timer := &p.link.pings
	return !ls.reaches(p.number) || max(timer.Recent().Shortest, back.Shortest)-timer.Fastest >= ls.toleratedDelay(true)
}

// isSaturated reports whether the pings on a path take very long or get no timely reply, although this node knows that
// the receiver is running.
func (ls *leadership) isSaturated(p netPath) bool {
	if p.from == p.to || !ls.isConnected(ls.id.Number, p.to) {
		return false
	}
	trip, isAnswered := ls.measuredBy(p.from, p.to)
	return !isAnswered || trip.Shortest >= ls.toleratedDelay(true)
}

// starvesVoter reports whether a voter cannot catch up because the link from this leader is saturated. Even a small
// delay to the quorum is not tolerated then, because links that barely carry the load have no spare bandwidth for
// catching up.
//
// All groups share the link. Once this node has given up leading one group because of its slow network, a saturated
// link alone makes the result true, so that the node also gives up leading the idle groups.
func (ls *leadership) starvesVoter(voters []uint64, progress *catchUp) bool {
	return slices.ContainsFunc(voters, func(v uint64) bool {
		return (progress.isOutpaced(v) || ls.delayAsLeader != 0) && ls.isSaturated(netPath{ls.id.Number, v})
	})
}
