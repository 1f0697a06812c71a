package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// quorum is the set of nodes that the liveness phase heals. The set has a majority of the voters of every group. It
// grows if a change of members, which may have begun before the phase, takes that majority away.
type quorum struct {
	w      *world
	healed []*proc
	rest   []*proc // unhealed nodes, in the order in which they would be healed

	looks     int              // the number of calls of watchPaths
	slowLooks map[[2]*proc]int // how many of these calls found a long round trip between two machines
}

// newQuorum returns an empty quorum. In half of the runs, the leader of a data group is the last node to be healed. The
// doomed leader of a deep run always is.
func newQuorum(w *world, r *rand.Rand) *quorum {
	rest := w.faults.others()
	r.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	healLast := func(p *proc) {
		i := slices.Index(rest, p)
		rest[i], rest[len(rest)-1] = rest[len(rest)-1], rest[i]
	}
	if l := w.leader(1 + r.Uint32N(w.groups)); l != nil && r.IntN(2) == 0 {
		healLast(l)
	}
	if w.deep != nil && w.deep.doomedLeader != nil {
		healLast(w.deep.doomedLeader)
	}
	return &quorum{w: w, rest: rest}
}

// maintain keeps the nodes of the quorum running, and adds nodes until the quorum is complete. It reports whether it
// has added any.
func (q *quorum) maintain() (hasGrown bool) {
	for q.heal(); q.adopt(q.missing()); {
		hasGrown = true
	}
	return hasGrown
}

// adopt adds one node to the quorum and heals it, preferring a node with one of the given member numbers. It returns
// false if numbers is empty, or if all nodes are healed.
func (q *quorum) adopt(numbers []uint64) bool {
	if len(numbers) == 0 || len(q.rest) == 0 {
		return false
	}
	i := max(0, slices.IndexFunc(q.rest, func(p *proc) bool { return slices.Contains(numbers, p.stats.Number) }))
	q.w.trace.add(q.rest[i].i, "quorum", "")
	q.healed = append(q.healed, q.rest[i])
	q.rest = slices.Delete(q.rest, i, i+1)
	q.heal()
	return true
}

// heal ends the faults that concern only the quorum and its clients.
func (q *quorum) heal() {
	f := q.w.faults
	for _, l := range f.lasting {
		if !slices.ContainsFunc(l.at, func(p *proc) bool { return slices.Contains(q.rest, p) }) {
			f.end(l)
		}
	}
	for _, p := range q.healed {
		p.disk.slow = 0
		p.disk.stall = 0
		p.disk.failSync = false
		p.revive()
	}
}

// missing finds a group in which the healed nodes are no majority, and returns that group's remaining voters. It
// returns nil if there is no such group. Nodes learn of membership changes at different times, so a majority is needed
// in the view of each healed node, and in the latest view.
func (q *quorum) missing() []uint64 {
	for group := range q.w.groups + 1 {
		latest := &nodestatus.Group{}
		for _, p := range q.w.faults.others() {
			if g := p.of(group); g.Applied >= latest.Applied {
				latest = g
			}
		}
		missing := q.missingIn(latest)
		for _, p := range q.healed {
			missing = append(missing, q.missingIn(p.of(group))...)
		}
		if len(missing) > 0 {
			return missing
		}
	}
	return nil
}

// missingIn returns the voters of g that are not healed and sound, or nil if the other voters are a majority. During a
// joint configuration, the old and the new voters each need a majority.
func (q *quorum) missingIn(g *nodestatus.Group) []uint64 {
	for _, isOld := range []bool{false, true} {
		var present, absent []uint64
		for _, m := range g.Members {
			switch {
			case isOld && !m.Leaves, !isOld && !m.Voter:
			case slices.ContainsFunc(q.healed, func(p *proc) bool { return p.stats.Number == m.Number && p.isSound() }):
				present = append(present, m.Number)
			default:
				absent = append(absent, m.Number)
			}
		}
		if len(absent) > 0 && len(absent) >= len(present) {
			return absent
		}
	}
	return nil
}

// mildRoundTrip is the round-trip time below which a leader need not hand over: the nodes' threshold of 200 ms, and a
// margin for the random delays of their few samples.
const mildRoundTrip = 250 * time.Millisecond

// watchPaths samples the round trips of the nodes outside the quorum.
func (q *quorum) watchPaths() {
	q.looks++
	if q.slowLooks == nil {
		q.slowLooks = map[[2]*proc]int{}
	}
	for _, p := range q.rest {
		for _, o := range q.w.faults.others(p) {
			if q.w.net.roundTrip(p, o) >= mildRoundTrip {
				q.slowLooks[[2]*proc{p, o}]++
			}
		}
	}
}

// isUsable reports whether the paths between a node outside the quorum and another node are at most mildly slow. Like
// the nodes, it counts a path as slow if three quarters of the samples are.
func (q *quorum) isUsable(p, o *proc) bool {
	return q.w.net.path(p, o).stalls+q.w.net.path(o, p).stalls == 0 && 4*q.slowLooks[[2]*proc{p, o}] < 3*q.looks
}

// rightfulLeaders returns the leaders outside the quorum that have a bad path to a node of the quorum, but usable paths
// to a majority. Such a leader belongs to another quorum, for which that node is the faulty one, or its links are only
// mildly slow. No node relays messages, so a cluster cannot serve both quorums. The exception is a leader whose bad
// paths are cut completely, while a voter of the quorum has good paths to all nodes: that voter must take over.
func (q *quorum) rightfulLeaders() (numbers []uint64) {
	w := q.w
	for group := range w.groups + 1 {
		l := w.leader(group)
		voters := w.votersOf(group)
		if !slices.Contains(q.rest, l) || w.net.areGood(l, q.healed...) {
			continue
		}

		good := 0
		isSlow := false
		hasSuccessor := false
		for _, p := range w.load.procs() {
			isHealed := slices.Contains(q.healed, p)
			if isHealed && !isSlow {
				isSlow = w.net.path(l, p).isSlow() || w.net.path(p, l).isSlow()
			}
			if slices.Contains(voters, p.stats.Number) && q.isUsable(l, p) {
				good++
				if isHealed && !hasSuccessor {
					hasSuccessor = w.net.areGood(p, w.load.procs()...)
				}
			}
		}

		if good > len(voters)/2 && (isSlow || !hasSuccessor) {
			numbers = append(numbers, l.stats.Number)
		}
	}
	return numbers
}

// isSound reports whether a healed node counts towards a quorum. A node that has lost acknowledged entries does not
// count, because that node must refuse its vote to any candidate that may also lack the lost entries.
func (p *proc) isSound() bool { return p.member() && !p.leaving && len(p.node.Lost) == 0 }

// voters returns the nodes of the quorum that must serve clients.
func (q *quorum) voters() []*proc {
	return slices.DeleteFunc(slices.Clone(q.healed), func(p *proc) bool {
		isVoter := p.member() && !p.leaving && p.of(p.group()).Role != "learner"
		return !isVoter || q.w.excuseIf(leavingMemberIdle, p.isRetiredFromService())
	})
}

// isRetiredFromService reports whether the node is a removed member that takes no clients, although it may still vote:
// its data group no longer needs its vote, or the node was removed before it began to serve.
func (p *proc) isRetiredFromService() bool {
	votesOnData := slices.Contains(p.w.votersOf(p.group()), p.stats.Number)
	refusesClients := p.core != nil && p.node.Filling // Only a node.Core ends that state.
	return p.isLeavingMember() && (!votesOnData || refusesClients)
}

// isLeavingMember reports whether the node runs, and knows that its removal has begun.
func (p *proc) isLeavingMember() bool {
	isSelf := func(m nodestatus.Member) bool { return m.Number == p.stats.Number }
	return p.node != nil && slices.ContainsFunc(p.stats.Leaving, isSelf)
}

// canSpare reports whether a process outside the quorum may end. A node in memory then loses its vote for ever, so no
// change of members may be under way that would make the quorum need that vote.
func (q *quorum) canSpare(p *proc) bool {
	if p.node == nil {
		return false
	}
	if !p.isInMemory() {
		return true
	}
	return !q.w.faults.isChanging() && q.missing() == nil
}
