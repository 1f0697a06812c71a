package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdviceOnMemoryFitsEveryNode(t *testing.T) {
	mb := func(field string, n int64) string { return fmt.Sprintf("%s=%d ", field, n<<20) }
	container := func(n int64) string { return mb("container_memory", n) + mb("total_system_memory", 64<<10) }
	full := func(n int64) string {
		return up + "memory_full=1 " + fails("ok", "memory-full") + " " + mb("maxmemory", n) + mb("memory_counted", n)
	}
	const raise = "CONFIG SET maxmemory "
	for name, c := range map[string]struct {
		lines      []string
		has, lacks string
	}{
		"room":          {[]string{full(200) + container(1024)}, raise + "300mb", "Give"},
		"some room":     {[]string{full(600) + container(1024)}, raise + "716mb", "Give"},
		"no room":       {[]string{full(716) + container(1024)}, "at least 1471 MB", raise},
		"small machine": {[]string{full(716) + mb("total_system_memory", 1024)}, "at least 1471 MB", raise},
		"small node down": {[]string{full(716) + container(4096), full(716) + container(4096), down + container(1024)},
			"Give fox3 at least", raise},
		"small node in another shard": {[]string{full(716) + "shard=1 " + container(4096),
			up + "shard=2 " + container(1024)}, "Give fox2 at least", raise},
		"too high": {[]string{up + mb("maxmemory", 1024) + container(2048), up + container(1024), up},
			"does not fit the memory of fox2", "fox1 at least"},
		"too high, and what fits": {[]string{up + mb("maxmemory", 1024) + container(1024)}, raise + "716mb", "1024mb"},
		"largest number":          {[]string{up + "maxmemory=9223372036854775807 " + container(1024)}, "716mb", "least -"},
	} {
		if got := said(t, Reader{}, c.lines...); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s: want %q and not %q in: %s", name, c.has, c.lacks, got)
		}
	}
}

// The limits are the highest that the Helm chart accepts for each container size, and the default that a node derives
// in a small container.
func TestMaxmemoryThatFitsIsNoFinding(t *testing.T) {
	for container, limit := range map[int64]int64{2048: 1536, 256: 103, 128: 32} {
		nodes, err := Read(reply(fmt.Sprintf("%s maxmemory=%d container_memory=%d", up, limit<<20, container<<20)))
		if err != nil {
			t.Fatal(err)
		}
		if r := Judge(nodes); r.Level != Well {
			t.Errorf("%d MB in %d MB: %s", limit, container, r.Headline)
		}
	}
}

// After a restore of several shards, the data can far exceed maxmemory while the nodes' files still have the old
// policy. The report must not advise an eviction policy that would delete that data.
func TestNoStepEvictsDataFarAboveTheLimit(t *testing.T) {
	const differs = `directives_differ=[["maxmemory-policy","volatile-lru","noeviction"]] `
	full := up + "memory_full=1 " + fails("ok", "memory-full") + " maxmemory=30000000 "
	for status, advisesEviction := range map[string]bool{
		full + "memory_counted=40000000":                            false,
		full + differs + "memory_counted=40000000":                  false,
		full + "memory_counted=30000100":                            true,
		up + differs + "maxmemory=90000000 memory_counted=40000000": true,
	} {
		troubles := fmt.Sprint(judged(t, status).Troubles)
		if strings.Contains(troubles, "CONFIG SET maxmemory-policy") != advisesEviction {
			t.Errorf("%s: want advice on eviction: %v, got %s", status, advisesEviction, troubles)
		}
	}
}
