package cluster

import "testing"

func TestEmptyRestartIsBootstrappedByTheFirstShard(t *testing.T) {
	for otherLevel, want := range map[int]string{firstShardFoundsLevel: "c", firstShardFoundsLevel - 1: "a"} {
		s := discovery{cfg: &Config{Level: firstShardFoundsLevel, Shard: 2}, id: &identity{NodeID: "a"}}
		attempt := bootstrapAttempt{others: []probeResult{
			{info: NodeInfo{NodeID: "b", Level: otherLevel}},
			{info: NodeInfo{NodeID: "d", Level: firstShardFoundsLevel}, isOfFirstShard: true},
			{info: NodeInfo{NodeID: "c", Level: firstShardFoundsLevel}, isOfFirstShard: true},
		}}

		if got := s.chooseFounder(attempt, []string{"a", "b", "d", "c"}); got != want {
			t.Errorf("beside a node of level %d, the founder is %s, want %s", otherLevel, got, want)
		}
	}
}
