package cluster

import "testing"

func TestEmptyRestartIsBootstrappedByTheFirstShard(t *testing.T) {
	for otherLevel, want := range map[int]string{firstShardBootstrapsLevel: "c", firstShardBootstrapsLevel - 1: "a"} {
		s := discovery{cfg: &Config{Level: firstShardBootstrapsLevel, Shard: 2}, id: &identity{NodeID: "a"}}
		attempt := bootstrapAttempt{others: []probeResult{
			{info: NodeInfo{NodeID: "b", Level: otherLevel}},
			{info: NodeInfo{NodeID: "d", Level: firstShardBootstrapsLevel}, isOfFirstShard: true},
			{info: NodeInfo{NodeID: "c", Level: firstShardBootstrapsLevel}, isOfFirstShard: true},
		}}

		if got := s.chooseFounder(attempt, []string{"a", "b", "d", "c"}); got != want {
			t.Errorf("beside a node of level %d, the founder is %s, want %s", otherLevel, got, want)
		}
	}
}
