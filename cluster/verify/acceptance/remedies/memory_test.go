package remedies

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

const addMemoryAction health.Action = "add-memory"

var _ = register(casesOfMemoryLimit("memory-full", 1.005)...)
var _ = register(casesOfMemoryLimit("memory-nearly-full", 0.95)...)

var _ = register(remedyCase{
	kind: "maxmemory-too-high", name: "lower limit", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1, "--maxmemory", "1000000gb")
		s.follow(health.FixConfig, "lower the limit")
		s.expectEnd()
	},
}, remedyCase{
	// A limit that fits the container would evict the data.
	kind: "maxmemory-too-high", name: "more memory", actions: []health.Action{addMemoryAction},
	run: func(t *testing.T, s *scene) {
		n, resize := nodeInContainer(t, 160<<20, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
		s.startPrepared(n)
		do(t, n, "SETRANGE", "large", "45000000", "x")
		s.expectSteps(1)
		s.addAdvisedMemory(resize)
		s.expectEnd()
	},
}, remedyCase{
	kind: "machine-full", name: "small container",
	run: func(t *testing.T, s *scene) {
		n, resize := nodeInContainer(t, 1<<30)
		s.startPrepared(n)
		resize(infoNumber(t, n, "used_memory_rss") * 3 / 4)
		s.seen()
		resize(1 << 30)
		s.expectEnd()
	},
})

// casesOfMemoryLimit returns the cases of a finding that appears when the data takes the given share of maxmemory.
func casesOfMemoryLimit(kind string, share float64) []remedyCase {
	fill := func(t *testing.T, n *harness.Node, db string, bytes int) {
		do(t, n, "SETRANGE", "large", fmt.Sprint(bytes), "x")
		if db != "0" {
			do(t, n, "MOVE", "large", db)
		}
		limit := float64(infoNumber(t, n, "used_memory")) / share
		do(t, n, "CONFIG", "SET", "maxmemory", fmt.Sprint(int(limit)))
	}

	return []remedyCase{{
		kind: kind, name: "higher limit", actions: []health.Action{health.RaiseMaxmemory},
		run: func(t *testing.T, s *scene) {
			fill(t, s.startCluster(1).Nodes[0], "0", 9e6)
			s.follow(health.RaiseMaxmemory, "")
			s.expectEnd()
		},
	}, {
		kind: kind, name: "more memory", actions: []health.Action{addMemoryAction, health.RaiseMaxmemory},
		run: func(t *testing.T, s *scene) {
			n, resize := nodeInContainer(t, 128<<20)
			s.startPrepared(n)
			fill(t, n, "0", 31e6)
			s.addAdvisedMemory(resize)
			s.follow(health.RaiseMaxmemory, "")
			s.expectEnd()
		},
	}, {
		kind: kind, name: "cache", actions: []health.Action{health.FixConfig},
		run: func(t *testing.T, s *scene) {
			n := s.startCluster(1).Nodes[0]
			do(t, n, "BLESS", "SET", s.written[0], "NO-EVICT")
			fill(t, n, "0", 9e6)
			s.follow(health.FixConfig, "If the data is a cache")
			s.expectEnd()
		},
	}, {
		kind: kind, name: "cache beside another database", actions: []health.Action{health.FixConfig},
		run: func(t *testing.T, s *scene) {
			fill(t, s.startCluster(1).Nodes[0], "2", 9e6)
			s.follow(health.FixConfig, "If database 2 is a cache")
			s.expectEnd()
		},
	}, {
		kind: kind, name: "large key", actions: []health.Action{health.Inspect},
		run: func(t *testing.T, s *scene) {
			fill(t, s.startCluster(1).Nodes[0], "2", 9e6)
			s.deleteLargestKey("2")
			s.expectEnd()
		},
	}}
}

// addAdvisedMemory gives a container the memory that the status demands.
func (s *scene) addAdvisedMemory(resize func(bytes int)) {
	s.t.Helper()
	step := s.step(addMemoryAction, "")
	s.Perform(step, func() { resize(numberAfter(s.t, "at least ", step.Text) << 20) })
}

// deleteLargestKey follows the advice to find the largest keys, which must show the key "large", and deletes that key.
func (s *scene) deleteLargestKey(db string) {
	s.t.Helper()
	if out := s.follow(health.Inspect, "largest keys"); !strings.Contains(out, `"large"`) {
		s.t.Fatalf("the command does not show the largest key:\n%s", out)
	}
	do(s.t, s.Asked, "EVAL", "redis.call('SELECT', ARGV[1]) return redis.call('DEL', 'large')", "0", db)
}
