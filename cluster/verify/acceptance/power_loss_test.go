package acceptance

import (
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// All nodes lose power at once, repeatedly, and then one follower alone. With appendfsync everysec, the latest writes
// may be lost, but a write that WAITAOF has confirmed on two disks must survive. All nodes must recover by themselves
// and have the same data.
//
//ci:race
func TestEverysecClusterConvergesAfterPowerLoss(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--appendfsync", "everysec", "--kill-loses-unsynced", "yes")
	cut := func(nodes ...*harness.Node) {
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			n.Launch()
		}
		c.WaitReady()
	}
	for round := range rounds(2, 3, 30) {
		conn, err := harness.Dial(c.Leader().Addr())
		if err != nil {
			t.Fatal(err)
		}
		kept := fmt.Sprint("kept ", round)
		for _, cmd := range [][]string{{"SET", "kept", kept}, {"WAITAOF", "1", "1", "0"}} {
			if v, err := conn.Do(cmd...); err != nil || v.IsError() {
				t.Fatalf("%v: %v %v", cmd, v, err)
			}
		}
		for i := range 500 {
			if _, err := conn.Do("INCR", fmt.Sprint("late ", i%7)); err != nil {
				t.Fatal(err)
			}
		}
		conn.Close()
		if round%3 != 1 {
			cut(c.Nodes...)
		} else {
			cut(c.Followers()[0])
		}
		do(t, c.Nodes[0], "INCR", "after")
		want := ""
		for _, n := range c.Nodes {
			v, err := harness.Ask(n.Addr(), "MGET", "kept", "after", "late 0", "late 1", "late 2", "late 3", "late 4",
				"late 5", "late 6")
			if err != nil || len(v.Elems) != 9 {
				t.Fatalf("%s: %v %v", n.Name, v, err)
			}
			got := fmt.Sprint(v.Elems)
			if want == "" {
				want = got
			}
			if got != want {
				t.Errorf("round %d: %s has %s, the first %s", round, n.Name, got, want)
			}
		}
		if got := do(t, c.Nodes[0], "GET", "kept"); got != kept {
			t.Errorf("round %d: got %q, want %q, which was on two disks", round, got, kept)
		}
	}
}
