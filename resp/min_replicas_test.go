package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/config"
)

// votersAndLearner returns the members of a shard with the given number of voters, and one learner.
func votersAndLearner(voters int) (members []nodestatus.Member) {
	for i := range voters + 1 {
		members = append(members, nodestatus.Member{Number: uint64(i + 1), Voter: i < voters, Active: true})
	}
	return members
}

func TestMinReplicasIsAcceptedUpToTheQuorum(t *testing.T) {
	for _, tc := range []struct{ voters, votersOfOtherShard, most int }{
		{1, 0, 0}, {2, 0, 1}, {3, 0, 1}, {4, 0, 2}, {5, 0, 2}, {5, 3, 1}, {3, 5, 1}, {3, 1, 0},
	} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			h := newHarness(t)
			h.rep.status.Groups[0].Members = votersAndLearner(tc.voters)
			if tc.votersOfOtherShard > 0 {
				// Absent members make the desired number higher, and the learners of another shard look like voters.
				other := Shard{Number: 2, Voters: 5, CurrentVoters: tc.votersOfOtherShard, Members: votersAndLearner(6)}
				h.srv.topology.shards = fixedShards{&stubShards{}, []Shard{other}}
			}
			c := h.dial()
			c.expect("+OK\r\n", "CONFIG", "SET", "min-replicas-to-write", fmt.Sprint(tc.most))
			got := c.do("CONFIG", "SET", "timeout", "77", "MIN-SLAVES-TO-WRITE", fmt.Sprint(tc.most+1))
			limit := fmt.Sprint("at most ", tc.most)
			if !strings.HasPrefix(got, "-ERR CONFIG SET failed") || !strings.Contains(got, limit) {
				t.Errorf("one replica more: got %q, want an error that names the limit", got)
			}
			value, timeout := h.cfg.Int(config.MinReplicasToWrite), h.cfg.Int(config.Timeout)
			if value != int64(tc.most) || timeout != 0 {
				t.Errorf("the refused command has left the value %d and the timeout %d", value, timeout)
			}
		})
	}
}

func TestMinReplicasAboveTheQuorumCausesOneWarning(t *testing.T) {
	h := newHarness(t, "--min-replicas-to-write", "1")
	log := h.captureLog()
	for _, step := range []struct {
		name     string
		voters   int
		lasts    time.Duration
		warnings int
	}{
		{"the cluster bootstraps", 1, minReplicasGrace / 2, 0},
		{"the quorum satisfies the value", 3, 2 * minReplicasGrace, 0},
		{"the cluster has shrunk", 1, 3 * minReplicasGrace, 1},
		{"the cluster has grown", 3, minReplicasGrace, 1},
		{"the cluster has shrunk again", 1, 2 * minReplicasGrace, 2},
	} {
		h.rep.status.Groups[0].Members = votersAndLearner(step.voters)
		for end := h.now.Mono + step.lasts; h.now.Mono < end; h.now.Mono += time.Second {
			h.turn()
		}
		if got := strings.Count(log.String(), "min-replicas-to-write is not enforced"); got != step.warnings {
			t.Errorf("%s: got %d warnings, want %d", step.name, got, step.warnings)
		}
	}
}
