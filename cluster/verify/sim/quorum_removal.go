package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The liveness phase heals more nodes whenever a change of voters needs them, so C28 cannot see a change that should
// have waited. In half of the deep runs, that phase therefore begins with the removal of a healthy voter (C43).

const (
	// evidentAfter is how long a failure must have lasted before every leader certainly knows of it.
	evidentAfter = 700 * time.Millisecond
	// removalTime is how long the check watches the voters after a removal.
	removalTime = time.Second
)

// checkRemoval removes a voter of the quorum, which keeps running. It fails the run if the voters of a group then have
// no majority without the nodes that had failed before the request (C43).
func (q *quorum) checkRemoval(r *rand.Rand) {
	w := q.w
	q.writeUntilDiskIsFull(r)
	w.load.hush = w.now + evidentAfter // A node that lags far behind would count for no majority anyway.
	failed := q.watchFailed(slices.Clone(q.rest), evidentAfter)

	voters := q.voters()
	isStopping := func(p *proc) bool { return p.leaving } // An in-memory voter hands over its vote in any case.
	if len(voters) == 0 || !q.leadsAllGroups() || q.missing() != nil || slices.ContainsFunc(w.procs, isStopping) {
		return
	}
	remove := func(f *faults, _ *rand.Rand) bool { return f.removeThrough(pick(r, voters...), pick(r, voters...)) }
	w.faults.injectNext([]fault{{faultRemove, 1, remove}})
	failed = q.watchFailed(failed, removalTime)

	for group := range w.groups + 1 {
		numbers := w.votersOf(group)
		hasNoVote := func(p *proc) bool { return !slices.Contains(numbers, p.stats.Number) }
		failedVoters := slices.DeleteFunc(slices.Clone(failed), hasNoVote)
		if len(failedVoters) > 0 && 2*len(failedVoters) >= len(numbers) {
			w.failf("C43: group %d: after a removal, the voters %v depend on the failed nodes %v\n%s", group, numbers,
				numbersOf(failedVoters), w.describe())
		}
	}
}

// writeUntilDiskIsFull lets clients write for a while, because a node notices that its disk is full only at a write.
func (q *quorum) writeUntilDiskIsFull(r *rand.Rand) {
	w := q.w
	isFilling := func(p *proc) bool { return p.disk.quota && p.node != nil && !p.node.Status().NoSpace }
	for end := w.now + 2*time.Second; w.now < end && slices.ContainsFunc(q.rest, isFilling); w.runFor(lookEvery / 2) {
		w.load.large = w.now + lookEvery/2
		w.load.rush(pick(r, q.healed...), r, lookEvery/2)
	}
}

// watchFailed runs the cluster for the duration d, and returns those of the nodes that were down, frozen, cut off or
// out of disk space all that time.
func (q *quorum) watchFailed(nodes []*proc, d time.Duration) []*proc {
	w := q.w
	works := func(p *proc) bool {
		if p.node == nil || p.paused > 0 {
			return false
		}
		isReachable := func(o *proc) bool { return !w.net.isStalled(p, o) }
		return !p.node.Status().NoSpace && slices.ContainsFunc(w.faults.others(p), isReachable)
	}
	for end := w.now + d; w.now < end; w.runFor(10 * time.Millisecond) {
		q.heal()
		nodes = slices.DeleteFunc(nodes, works)
	}
	return nodes
}

// leadsAllGroups reports whether each group has its leader in the quorum.
func (q *quorum) leadsAllGroups() bool {
	for group := range q.w.groups + 1 {
		if !slices.Contains(q.healed, q.w.leader(group)) {
			return false
		}
	}
	return true
}
