package acceptance

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/load"
)

// underJobs runs a busy job queue on three nodes with the default settings. It calls restart the given number of times,
// with each node in turn. It returns the verified report of the clients.
func underJobs(t *testing.T, times int, restart func(*harness.Cluster, *harness.Node)) load.Report {
	c := harness.Start(t, 3)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	opt := load.Options{Addrs: c.Addrs(), Seed: seed, Rate: 50, Jobs: 4000, Pages: t.ArtifactDir()}
	l := &underLoad{load.Start(opt), t}
	for i := range times {
		// Wait for 500 more jobs, so that the workers have time to reconnect to all nodes.
		for want := l.Report().Jobs + 500; l.Report().Jobs < want; {
			done := l.Report().Jobs
			within(t, harness.WaitMax, "workers to get jobs", func() error {
				if l.Report().Jobs == done {
					return fmt.Errorf("no job after the first %d", done)
				}
				return nil
			})
		}
		restart(c, c.Nodes[i%len(c.Nodes)])
	}
	l.end(c.Nodes[0])
	return l.Report()
}

// At-least-once delivery may repeat jobs after a kill, so the test only logs the number of repeats.
func TestKillsUnderABusyQueueLoseNoJob(t *testing.T) {
	tier.Slow(t)
	kills := 9
	if tier.IsSoak() {
		kills = 50
	}
	r := underJobs(t, kills, func(_ *harness.Cluster, n *harness.Node) {
		n.Kill()
		n.Start()
	})
	if r.JobsLost > 0 {
		t.Errorf("%d jobs are lost", r.JobsLost)
	}
	t.Logf("%d kills: %d jobs, %d repeats", kills, r.Jobs, r.JobsRepeated)
}

// A node that shuts down gracefully first confirms the jobs that its clients have received, so none is delivered again.
// The test needs a quiet machine, because a node that is starved of CPU time could confirm a job too late.
//
//ci:quiet
func TestRollingRestartRepeatsNoJob(t *testing.T) {
	tier.Slow(t)
	r := underJobs(t, 6, func(_ *harness.Cluster, n *harness.Node) {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n.Start()
	})
	if r.JobsLost > 0 || r.JobsRepeated > 0 {
		t.Errorf("of %d jobs, %d are lost and %d repeated", r.Jobs, r.JobsLost, r.JobsRepeated)
	}
}

// The followers keep the quorum until the leader's clients have their receipts too.
//
//ci:quiet
func TestGracefulStopOfAllNodesRepeatsNoJob(t *testing.T) {
	tier.Slow(t)
	r := underJobs(t, 3, func(c *harness.Cluster, _ *harness.Node) {
		for _, n := range c.Nodes {
			n.Signal(syscall.SIGTERM)
		}
		for _, n := range c.Nodes {
			if err := n.WaitExit(); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range c.Nodes {
			n.Launch()
		}
		c.WaitReady()
	})
	if r.JobsLost > 0 || r.JobsRepeated > 0 {
		t.Errorf("of %d jobs, %d are lost and %d repeated", r.Jobs, r.JobsLost, r.JobsRepeated)
	}
}
