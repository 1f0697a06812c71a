package cluster

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// networkReport holds the round-trip times that a node has measured to its peers. Each node sends its report to all
// peers with every ping. A leader therefore knows the delay between any two nodes, and can tell whether another voter
// is better connected (leadership_fitness.go). A ping waits behind the data that the network already holds, so a link
// without enough bandwidth also shows a long round trip.
//
//	fRoundTrips = group 4 (0) | delay as leader 4 | for each reachable peer: number 8 | shortest 4 | longest 4
//
// Times are in microseconds.
type networkReport struct {
	trips []peerTrip
	// delayAsLeader is the delay to a quorum for which the node gave up the leadership, or 0. Only a leader's links
	// carry the whole load, so the idle links of a follower look better than they would be if that follower led.
	// Without this memory, the leadership would circle forever in a cluster whose links are all saturated.
	delayAsLeader time.Duration
}

// peerTrip is the range of the recent round-trip times to one peer.
type peerTrip struct {
	number uint64
	delayRange
}

// pingWindowTicks is the time that the recent round trips of a link cover.
const pingWindowTicks = pingSamples * pingTicks

// delayRange is the range of several measurements of a delay.
type delayRange struct{ shortest, longest time.Duration }

// These constants define the samples.
const (
	pingSamples  = 4                    // consecutive pings that make a delayRange
	pingBurst    = 5 * time.Millisecond // replies within this time make one sample
	endlessDelay = time.Hour            // the delay to a node that is not reachable
)

// pingTimer times the pings on one link. Replies arrive in the order of the pings.
type pingTimer struct {
	unanswered  []time.Duration // when each unanswered ping was sent
	samples     [pingSamples]time.Duration
	sampleCount int
	sampledAt   time.Duration
}

// sent records that a ping was sent.
func (t *pingTimer) sent(now time.Duration) { t.unanswered = append(t.unanswered, now) }

// replied records the reply to the oldest unanswered ping.
func (t *pingTimer) replied(now time.Duration) {
	if len(t.unanswered) == 0 {
		return
	}
	// A node that was paused answers all waiting pings at once. One pause must not look like a lasting delay.
	if now-t.sampledAt > pingBurst {
		t.samples[t.sampleCount%pingSamples] = min(max(now-t.unanswered[0], 0), endlessDelay)
		t.sampleCount++
		t.sampledAt = now
	}
	t.unanswered = slices.Delete(t.unanswered, 0, 1)
}

// recent returns the range of the last pingSamples round-trip times, ignoring the shortest time. A link with fewer
// samples has the widest possible range, because its speed is not known yet.
func (t *pingTimer) recent() delayRange {
	if t.sampleCount < pingSamples {
		return delayRange{0, endlessDelay}
	}
	// The shortest sample is left out, because a ping can find even a saturated link idle for a moment.
	sorted := t.samples
	slices.Sort(sorted[:])
	return delayRange{sorted[1], sorted[pingSamples-1]}
}

// slowRoundTrip returns the round-trip time from which a network counts as slow: 200 ms at the default election
// timeout. No shorter delay moves the leadership, because a loaded machine causes such delays too.
func (ls *leadership) slowRoundTrip() time.Duration { return 4 * ls.tickLength() }

// isSlowLink reports whether pings to or from a connected peer are slow, or get no reply.
func (ls *leadership) isSlowLink(p *peer) bool {
	outbound, isAnswered := ls.roundTripBetween(ls.id.Number, p.number)
	inbound, _ := ls.roundTripBetween(p.number, ls.id.Number)
	return !isAnswered || max(outbound.shortest, inbound.shortest) >= ls.slowRoundTrip()
}

// sendRoundTrips sends a peer this node's round-trip times to all reachable peers, for the choice of a leader. The
// frame begins with four zero bytes for the group, and the quorum delay for which this node has recently given up the
// leadership, or 0.
func (ls *leadership) sendRoundTrips(l *Link) {
	if ls.proc.ticks >= ls.forgetDelayAt {
		ls.delayAsLeader = 0
	}
	le := binary.LittleEndian
	b := le.AppendUint32(make([]byte, 4, 128), uint32(ls.delayAsLeader.Microseconds()))
	for _, number := range ls.peers.sortedNumbers {
		// A peer that answers pings but cannot send messages is left out, because this node would miss that peer too.
		if trip, ok := ls.roundTripBetween(ls.id.Number, number); ok && ls.isConnected(ls.id.Number, number) {
			b = le.AppendUint64(b, number)
			b = le.AppendUint32(b, uint32(trip.shortest.Microseconds()))
			b = le.AppendUint32(b, uint32(trip.longest.Microseconds()))
		}
	}
	l.putUrgent(fRoundTrips, b)
}

// reaches reports whether the node has a working connection to the given member.
func (r *networkReport) reaches(number uint64) bool {
	return slices.ContainsFunc(r.trips, func(trip peerTrip) bool { return trip.number == number })
}

// reset forgets the report.
func (r *networkReport) reset() { *r = networkReport{} }

// read replaces the report with the content of a frame.
func (r *networkReport) read(f binread.Reader) error {
	duration := func() time.Duration { return time.Duration(f.Uint32()) * time.Microsecond }
	r.delayAsLeader = duration()
	r.trips = r.trips[:0]
	for len(f.Rest) > 0 && !f.Failed {
		r.trips = append(r.trips, peerTrip{f.Uint64(), delayRange{shortest: duration(), longest: duration()}})
	}
	if f.Failed {
		return fmt.Errorf("%w: round trips", errFrame)
	}
	return nil
}

// roundTripBetween returns the round-trip times of one node's pings to another node, and false if these pings are not
// known to be answered.
func (ls *leadership) roundTripBetween(from, to uint64) (delayRange, bool) {
	if from == ls.id.Number {
		if ls.answersPings(to) {
			return ls.peers.byNumber[to].link.pings.recent(), true
		}
	} else if ls.answersPings(from) { // the report of an unreachable node is out of date
		for _, trip := range ls.peers.byNumber[from].network.trips {
			if trip.number == to {
				return trip.delayRange, true
			}
		}
	}
	return delayRange{longest: endlessDelay}, false
}

// isMissedByLeader reports whether the leader of g says that it does not reach another member, although this node has
// reached that member for pingWindowTicks. That time spares a member that has just started. A report that lacks this
// node too does not count, because it may only be late.
func (ls *leadership) isMissedByLeader(g *group, member uint64) bool {
	if member == ls.id.Number || member == g.lead {
		return false
	}

	trip, _ := ls.roundTripBetween(ls.id.Number, member)
	isReachedSteadily := trip.longest < endlessDelay
	return isReachedSteadily && ls.isConnected(g.lead, ls.id.Number) && !ls.isConnected(g.lead, member)
}

// quorumDelay returns how long a voter has recently needed for a round trip to the nearest quorum. The slower direction
// between two nodes counts, because entries travel in one direction and forwarded writes in the other direction.
func (ls *leadership) quorumDelay(g *group, number uint64) delayRange {
	voters := g.conf.GetVoters()
	shortest, longest := make([]time.Duration, 0, 8), make([]time.Duration, 0, 8)
	for _, v := range voters {
		var outbound, inbound delayRange
		if v != number {
			var isReached bool
			if outbound, isReached = ls.roundTripBetween(number, v); !isReached {
				outbound.shortest = endlessDelay
			}
			if ls.answersPings(v) { // otherwise this node has no report from v, and one direction has to be enough
				inbound, _ = ls.roundTripBetween(v, number)
			}
		}
		shortest = append(shortest, max(outbound.shortest, inbound.shortest))
		longest = append(longest, max(outbound.longest, inbound.longest))
	}

	// The lists include the voter itself with no delay, so the middle element is the slowest of the nearest majority.
	slices.Sort(shortest)
	slices.Sort(longest)
	return delayRange{shortest: shortest[len(voters)/2], longest: longest[len(voters)/2]}
}
