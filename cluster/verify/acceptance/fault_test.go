package acceptance

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// gapLimits bounds how long writes may be unavailable after the leader stops.
type gapLimits struct{ median, longest time.Duration }

// endLeaders stops the leader of a cluster under load with end, the given number of times, and checks the clients'
// histories. If judgesTime is true, the pauses in the writes must also be within limits.
func endLeaders(t *testing.T, times int, limits gapLimits, end func(*harness.Node)) {
	t.Helper()
	c := harness.Start(t, 3)
	l := startLoad(t, c)
	var gaps []time.Duration
	for range times {
		l.waitProgress(100)
		leader := c.Leader()
		l.TakeGap()
		end(leader)
		l.waitProgress(20)
		gaps = append(gaps, l.TakeGap())
		leader.Start()
		c.WaitReady()
	}
	l.waitProgress(20)
	l.end(c.Leader())
	t.Logf("gaps: median %v, longest %v, all %v", median(gaps), slices.Max(gaps), gaps)
	if !judgesTime() {
		return
	}
	if g := median(gaps); g > limits.median {
		t.Errorf("the median gap is %v, want at most %v", g, limits.median)
	}
	if g := slices.Max(gaps); g > limits.longest {
		t.Errorf("the longest gap is %v, want at most %v", g, limits.longest)
	}
}

// The leader is killed repeatedly with SIGKILL. No acknowledged write may be lost, every history must be linearizable,
// and a client that retries must succeed again within 1.5 s.
//
//ci:quiet
func TestRepeatedLeaderKillsPreserveLinearizability(t *testing.T) {
	t.Parallel()
	limits := gapLimits{median: 800 * time.Millisecond, longest: 1500 * time.Millisecond}
	endLeaders(t, rounds(1, 7, 30), limits, (*harness.Node).Kill)
}

// A leader that was paused for 3 s, and does not know that it was replaced, never serves
// stale reads.
func TestPausedLeaderAnswersNothingStale(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	for round := range rounds(1, 2, 50) {
		old := c.Leader()
		before, after := fmt.Sprint("before ", round), fmt.Sprint("after ", round)
		do(t, old, "SET", "k", before)
		others := c.Followers()

		// These connections send their reads while the leader is paused. When the leader resumes, it finds the reads in
		// its sockets before it has processed any message about the new leader.
		var waiting []*harness.Conn
		for range 20 {
			conn, err := harness.Dial(old.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			waiting = append(waiting, conn)
		}
		old.Pause()
		stopped := time.Now()
		within(t, harness.WaitMax, "a write through a new leader", func() error {
			_, err := harness.Ask(others[round%2].Addr(), "SET", "k", after)
			return err
		})
		for _, conn := range waiting {
			if err := conn.Send("GET", "k"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Until(stopped.Add(3 * time.Second))) // The test needs a pause of a full 3 s.
		old.Signal(syscall.SIGCONT)
		for _, conn := range waiting {
			v, err := conn.Receive()
			if err == nil && v.Str == before {
				t.Fatalf("round %d: the old leader answered the old value", round)
			}
		}
		for _, n := range c.Nodes {
			within(t, harness.WaitMax, n.Name+" to answer", func() error {
				v, err := harness.Ask(n.Addr(), "GET", "k")
				if err == nil && v.Str != after {
					t.Fatalf("round %d: %s answers %q after %q was written", round, n.Name, v.Str, after)
				}
				return err
			})
		}
	}
}

// On SIGTERM, the leader transfers its leadership, so writes pause only briefly. The test does not run with the race
// detector: a restarted node would replay its log hardly faster than the clients write, and each round would take
// longer than the last.
//
//ci:quiet
func TestSigtermTransfersLeadership(t *testing.T) {
	tier.Slow(t)
	// The goal is 100 ms on a quiet machine, but the nodes share the CPUs with the clients and other tests. The limit
	// of 300 ms is still shorter than an election.
	limits := gapLimits{median: 300 * time.Millisecond, longest: harness.WaitMax}
	endLeaders(t, rounds(1, 7, 10), limits, func(leader *harness.Node) {
		if err := leader.Stop(); err != nil {
			t.Errorf("SIGTERM: %v", err)
		}
	})
}

// A follower is down while clients write and the leader takes a snapshot. After its restart, the follower must catch up
// from the log or from the snapshot.
//
//ci:race
func TestFollowerCatchesUp(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 3)
	lagging := c.Followers()[0]
	lagging.Kill()
	l := startLoad(t, c)
	leader := c.Leader()
	fill(t, leader, "lag", 2000)
	do(t, leader, "RAFT", "SNAPSHOT", "NOW")
	if v, err := harness.Ask(leader.Addr(), "RAFT", "SNAPSHOT", "LIST"); err != nil || len(v.Elems) == 0 {
		t.Errorf("after a snapshot the list of them is %+v, %v", v, err)
	}
	fill(t, leader, "more", 200)
	lagging.Start()
	lagging.WaitReady()
	l.waitProgress(20)
	if got := do(t, lagging, "GET", "lag:1999"); !strings.HasPrefix(got, "value") {
		t.Errorf("the node that was away answers %q", got)
	}
	l.end(lagging)
}

// fill writes the given number of keys with the prefix to a node, in a pipeline.
func fill(t *testing.T, n *harness.Node, prefix string, keys int) {
	t.Helper()
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for i := range keys {
		if err := conn.Send("SET", prefix+":"+strconv.Itoa(i), "value "+strings.Repeat("x", 100)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range keys {
		if v, err := conn.Receive(); err != nil || v.Str != "OK" {
			t.Fatalf("SET %s:%d: %q, %v", prefix, i, v.Str, err)
		}
	}
}

// A node that has lost its quorum replies to PING with MASTERDOWN, once its wait for a new leader has timed out.
func TestPingFailsWithoutQuorum(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	last := c.Nodes[2]
	for _, n := range c.Nodes[:2] {
		n.Kill()
	}
	within(t, harness.WaitMax, "PING to fail", func() error {
		if v, err := harness.Ask(last.Addr(), "PING"); err == nil {
			return fmt.Errorf("it replies %q", v.Str)
		} else if !strings.Contains(err.Error(), "MASTERDOWN ") {
			t.Fatal(err)
		}
		return nil
	})
	c.Nodes[0].Start()
	within(t, harness.WaitMax, "PONG", func() error {
		_, err := harness.Ask(last.Addr(), "PING")
		return err
	})
}
