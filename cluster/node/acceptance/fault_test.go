package acceptance

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// gapLimits bounds the time for which writes stop when the leader ends.
type gapLimits struct{ median, longest time.Duration }

// endLeaders ends the leader of a cluster under load the given number of times, and checks the clients' histories.
// If the run judges time, the gaps in the writes of all rounds must be within the limits.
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

// kill -9 of the leader, again and again: nothing acknowledged is lost, every
// history is linearizable, and a client that retries goes on within 1.5 s.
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

		// Reads wait in the paused leader's sockets. It finds them when it wakes up,
		// before any message from the others.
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
		time.Sleep(time.Until(stopped.Add(3 * time.Second))) // the length of the pause is the test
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

// SIGTERM hands the leadership over: clients hardly notice. With the race detector on a shared machine, a restarted
// node replays its log hardly faster than the clients write, so each round would take longer than the one before.
//
//ci:quiet
func TestSigtermTransfersLeadership(t *testing.T) {
	tier.Slow(t)
	// The aim is 100 ms on a quiet machine; this one shares two cores with the
	// clients and other tests. An election takes longer than this.
	limits := gapLimits{median: 300 * time.Millisecond, longest: harness.WaitMax}
	endLeaders(t, rounds(1, 7, 10), limits, func(leader *harness.Node) {
		if err := leader.Stop(); err != nil {
			t.Errorf("SIGTERM: %v", err)
		}
	})
}

// A node that was away finds its way back, by log or by snapshot, while the
// others go on.
//
//ci:race
func TestFollowerCatchesUp(t *testing.T) {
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

// fill sets n keys through a pipeline.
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

// A node without a majority replies to PING with an error, once requests have waited for a leader.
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
