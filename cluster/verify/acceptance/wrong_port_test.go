//go:build integration

package acceptance

import (
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// Clients in the wrong mode connect to the plain port. For a cluster-mode client, the node's log must name
// --cluster-client-port. A Sentinel client must get an error that names --sentinel-port. A client that detects the mode
// by itself must work.
func TestWrongPortErrorsSuggestDirective(t *testing.T) {
	t.Parallel()
	nodes := harness.Start(t, 1)
	addrs, ctx := nodes.Addrs(), t.Context()
	names := func(client string, err error, text string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v, want an error that contains %q", client, err, text)
		}
	}
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	defer cluster.Close()
	names("go-redis in cluster mode", cluster.Get(ctx, "a").Err(), "cluster support disabled")
	nodes.Nodes[0].WaitFor("the advice in the log", func() error {
		if !strings.Contains(nodes.Nodes[0].Log(), "--cluster-client-port") {
			return errors.New("the log does not name --cluster-client-port")
		}
		return nil
	})
	failover := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addrs})
	defer failover.Close()
	names("go-redis with Sentinel", failover.Get(ctx, "a").Err(), "--sentinel-port")
	_, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: addrs, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"},
	})
	names("rueidis with Sentinel", err, "--sentinel-port")

	detecting, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs})
	if err != nil {
		t.Fatal(err)
	}
	defer detecting.Close()
	err = detecting.Do(ctx, detecting.B().Set().Key("a").Value("1").Build()).Error()
	if mode := detecting.Mode(); err != nil || mode != rueidis.ClientModeStandalone {
		t.Errorf("rueidis has detected the mode %s: %v", mode, err)
	}
}
