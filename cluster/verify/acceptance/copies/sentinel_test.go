package copies

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A Redis Sentinel that monitors the source must not promote or reconfigure the cluster. Sentinel finds replicas by
// their announced ports, promotes them by their priority, and reconfigures them with a transaction, so the test checks
// all three.
func TestSentinelOfTheSourceCannotUseTheCluster(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	from, _ := redisServer(t)
	host, port, _ := net.SplitHostPort(from)
	n := harness.Start(t, 1).Nodes[0]

	do(t, n, "REPLICAOF", host, port)
	for addr, want := range map[string]string{from: ",port=0,state=online", n.Addr(): "slave_priority:0\r"} {
		within(t, harness.WaitMax, want, func() error {
			if v, err := harness.Ask(addr, "INFO", "replication"); !strings.Contains(v.Str, want) {
				return fmt.Errorf("%q, %v", v.Str, err)
			}
			return nil
		})
	}
	do(t, n, "REPLICAOF", "NO", "ONE")

	worker := dialDatabase(t, n, 0)
	defer worker.Close()
	sentinel := dialDatabase(t, n, 0)
	defer sentinel.Close()
	for _, step := range [][2]string{
		{"MULTI", "OK"},
		{"SLAVEOF " + host + " " + port, "ERR Command not allowed inside a transaction"},
		{"CLIENT KILL TYPE normal", "QUEUED"},
		{"EXEC", "EXECABORT"},
	} {
		if v, err := sentinel.Do(strings.Fields(step[0])...); !strings.HasPrefix(v.Str, step[1]) {
			t.Errorf("%s: got %v, %v; want %s", step[0], v, err, step[1])
		}
	}

	if v, err := worker.Do("SET", "k", "1"); v.Str != "OK" {
		t.Errorf("after Sentinel's transaction, a client gets %v, %v", v, err)
	}
}
