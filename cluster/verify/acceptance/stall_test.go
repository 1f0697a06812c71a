package acceptance

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// startStallable starts nodes whose disks the test can stall. Their election timeout is long enough for a busy machine.
func startStallable(t *testing.T, nodes int, args ...string) *harness.Cluster {
	c := harness.Start(t, 0)
	for range nodes {
		n := harness.NewNode(t, fmt.Sprint("node ", len(c.Nodes)+1), append(args, "--cluster-node-timeout", "2000")...)
		n.Dir = filepath.Join(n.Dir, "data")
		n.AllowStall()
		if len(c.Nodes) > 0 {
			n.Join = c.Nodes[0].Addr()
		}
		c.Nodes = append(c.Nodes, n)
		n.Start()
		n.WaitReady()
	}
	c.WaitVoters(nodes)
	return c
}

func stall(t *testing.T, nodes ...*harness.Node) (end func()) {
	each := func(f func(n *harness.Node) error) {
		for _, n := range nodes {
			if err := f(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	each(func(n *harness.Node) error { return n.Stall() })
	return func() { each(func(n *harness.Node) error { return n.EndStall() }) }
}

// sendSet sends a SET, and returns the function that waits for the reply.
func sendSet(t *testing.T, n *harness.Node) (reply func() string) {
	conn, err := harness.Dial(n.Addr())
	if err == nil {
		t.Cleanup(func() { conn.Close() })
		conn.Timeout = harness.WaitMax
		err = conn.Send("SET", "stalled", "1")
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() string {
		v, err := conn.Receive()
		if err != nil {
			t.Fatal(err)
		}
		return v.Str
	}
}

// While the disks of all nodes are stalled, the nodes must still answer ECHO, and the leader must not change. Writes
// wait, and succeed after the stall.
func TestSharedDiskStallDelaysWritesWithoutElection(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, test := range []struct {
		nodes int
		fsync string
	}{{1, "always"}, {3, "always"}, {3, "everysec"}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			t.Parallel()
			c := startStallable(t, test.nodes, "--appendfsync", test.fsync)
			leader := c.Leader()
			logged := len(leader.Log())
			end := stall(t, c.Nodes...)
			var replies []func() string
			const length, pause = 3 * time.Second, 300 * time.Millisecond
			// The sleeps determine the length of the stall.
			for began := time.Now(); time.Since(began) < length; time.Sleep(pause) {
				for _, n := range c.Nodes {
					replies = append(replies, sendSet(t, n))
					do(t, n, "ECHO", "alive")
				}
			}
			end()
			for i, reply := range replies {
				if got := reply(); got != "OK" {
					t.Errorf("write %d: %s", i, got)
				}
			}
			if log := leader.Log()[logged:]; c.Leader() != leader || strings.Contains(log, "transferring leadership") {
				t.Errorf("the leadership has moved:\n%s", log)
			}
		})
	}
}

// A leader whose disk alone stays stalled transfers its leadership, and replies -UNCERTAIN to the write that was
// waiting.
//
//ci:race
func TestLeaderWithStalledDiskTransfersLeadership(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startStallable(t, 3)
	old, follower := c.Leader(), c.Followers()[0]
	end := stall(t, old)
	if got := sendSet(t, old)(); !strings.HasPrefix(got, "UNCERTAIN ") {
		t.Errorf("SET at the stalled node: %s", got)
	}
	within(t, harness.WaitMax, "the transfer", func() error {
		if !strings.Contains(old.Log(), "transferring leadership to a node with a faster disk") {
			return fmt.Errorf("%s has logged none", old.Name)
		}
		return nil
	})
	do(t, follower, "SET", "after", "1")
	end()
	old.WaitReady()
	if got := do(t, old, "GET", "after"); got != "1" || c.Leader() == old {
		t.Errorf("after the stall: GET replies %q, and %s leads", got, c.Leader().Name)
	}
}
