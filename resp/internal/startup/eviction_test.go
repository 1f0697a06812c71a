package startup

import (
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/internal/sizing"
)

// Each member is "MAXMEMORY POLICY EVICTED_KEYS USED [CONTAINER]" as version 0.6 reports it, or "down".
func TestUpgradeChoosesTheLimitThatDeletesLeast(t *testing.T) {
	derived := strconv.FormatInt(sizing.DataWithin(1<<30), 10)
	for _, test := range []struct{ name, members, want string }{
		{"one node has a policy", "0 noeviction 0 50, 100 allkeys-lru 0 50", "0 noeviction"},
		{"the limits differ", "200 allkeys-lru 0 50, 100 allkeys-lru 0 50", "200 allkeys-lru"},
		{"the policies differ", "100 allkeys-lru 0 50, 100 volatile-ttl 0 50", "100 volatile-ttl"},
		{"the cluster is evicting", "0 noeviction 7 99, 100 allkeys-lru 7 99", "100 allkeys-lru"},
		{"a former leader has evicted", "0 noeviction 7 300, 100 allkeys-lru 7 300", "0 noeviction"},
		{"a member is down", "down, 100 allkeys-lru 0 50", ""},
		{"a member of an evicting cluster is down", "down, 100 allkeys-lru 7 99", "100 allkeys-lru"},
		{"the limit comes from a container", derived + " allkeys-lru 7 99 1073741824", "0 allkeys-lru"},
	} {
		var replies [][]string
		isHome := map[string]bool{}
		for i, member := range strings.Split(test.members, ", ") {
			isHome[strconv.Itoa(i)] = true
			reply := []string{"raft_node_id", strconv.Itoa(i)}
			names := []string{"maxmemory", "maxmemory_policy", "evicted_keys", "memory_counted", "container_memory"}
			for k, value := range strings.Fields(member) {
				reply = append(reply, names[k], value)
			}
			if member != "down" {
				replies = append(replies, reply)
			}
		}
		got := ""
		if l, ok := NewSurvey(replies, isHome).safestLimit(0); ok {
			got = strconv.Itoa(l.bytes) + " " + l.policy
		}
		if got != test.want {
			t.Errorf("%s: the choice is %q, want %q", test.name, got, test.want)
		}
	}
}
