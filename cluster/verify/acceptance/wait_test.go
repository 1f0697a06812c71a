package acceptance

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// At any node, WAIT and WAITAOF return the number of other nodes that have the write. A stopped node must not be
// counted.
func TestWaitCountsNodes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	ask := func(n *harness.Node, words ...string) (counts []int64) {
		t.Helper()
		conn, err := harness.Dial(n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, command := range [][]string{{"SET", "k", "v"}, words} {
			if err := conn.Send(command...); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := conn.Receive(); err != nil {
			t.Fatal(err)
		}
		v, err := conn.Receive()
		if err != nil {
			t.Fatal(err)
		}
		if v.IsError() {
			t.Fatal(v.Str)
		}
		for _, e := range v.Elems {
			counts = append(counts, e.Int)
		}
		if counts == nil {
			counts = []int64{v.Int}
		}
		return counts
	}
	// timesOut sends a WAIT for one more node than can acknowledge, and expects the count want at the timeout. It
	// retries, because on a busy machine the running nodes may also miss the timeout.
	timesOut := func(n *harness.Node, ms string, want int64) {
		t.Helper()
		n.WaitFor("the count at a timeout", func() error {
			got := ask(n, "WAIT", fmt.Sprint(want+1), ms)[0]
			if got > want {
				t.Fatalf("%s: WAIT counts %d nodes of %d", n.Name, got, want)
			} else if got < want {
				return fmt.Errorf("got %d, want %d", got, want)
			}
			return nil
		})
	}
	for i, n := range c.Nodes {
		timesOut(n, "20", 2)
		for _, expect := range []struct{ want, got []int64 }{
			{[]int64{2}, ask(n, "WAIT", "2", "0")},
			{[]int64{1, 2}, ask(n, "WAITAOF", "1", "2", "0")},
		} {
			if !slices.Equal(expect.got, expect.want) {
				t.Errorf("node %d: got %v, want %v", i, expect.got, expect.want)
			}
		}
	}
	stopped := c.Nodes[0]
	stopped.Pause()
	timesOut(c.Nodes[1], "300", 1)
	stopped.Signal(syscall.SIGCONT)
	if got := ask(c.Nodes[2], "WAIT", "2", "0"); !slices.Equal(got, []int64{2}) {
		t.Errorf("with all running again: %v", got)
	}
}
