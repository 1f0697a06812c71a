package sim

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// Node 1 has lost entries, and still counts five voters. Node 2 is a learner with the newest log. A recovery on node 2
// excuses an outage, so the operator must not recover if the other nodes can elect a leader.
func TestOperatorRecoversOnALearnerOnlyIfNoElectionIsSafe(t *testing.T) {
	type replica struct {
		role    string
		last    uint64
		mayLack bool
	}
	lagging := replica{"follower", 5, false}
	lossy := replica{"follower", 10, true}
	for name, test := range map[string]struct {
		third, fourth replica
		isAwaited     bool
	}{
		"a second learner has the same log":     {replica{"learner", 20, false}, lagging, true},
		"a second learner is ahead of voters":   {replica{"learner", 15, false}, lagging, true},
		"a second voter has lost entries":       {lossy, lagging, true},
		"a second learner can vote":             {replica{"learner", 10, false}, lagging, false},
		"a second learner has a newer log":      {replica{"learner", 21, false}, lagging, false},
		"three intact voters are a quorum":      {lagging, lagging, false},
		"a voter has the log of the learners":   {replica{"learner", 20, false}, replica{"follower", 20, false}, false},
		"a majority of voters has lost entries": {lossy, lossy, false},
	} {
		var voters []nodestatus.Member
		for number := range uint64(5) {
			voters = append(voters, nodestatus.Member{Number: number + 1, Voter: true})
		}
		var shard []*proc
		for i, r := range []replica{lossy, {"learner", 20, false}, test.third, test.fourth, lagging} {
			p := &proc{}
			p.stats.Number = voters[i].Number
			p.stats.Groups = []nodestatus.Group{
				{Group: p.group(), Role: r.role, LastTerm: 1, Last: r.last, MayLack: r.mayLack, Members: voters},
			}
			shard = append(shard, p)
		}
		if got := shard[1].isAwaitedLearner(shard); got != test.isAwaited {
			t.Errorf("%s: node 2 is awaited: %v, want %v", name, got, test.isAwaited)
		}
	}
}
