package acceptance

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/node/torture/load"
)

// underJobs starts three nodes with "pop-delivery at-least-once" and a busy job queue. It ends each node in turn and
// starts it again, the given number of times, and returns the checked report of the clients.
func underJobs(t *testing.T, times int, end func(*harness.Node)) load.Report {
	c := harness.Start(t, 3, "--pop-delivery", "at-least-once")
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	opt := load.Options{Addrs: c.Addrs(), Seed: seed, Rate: 50, Jobs: 4000, AtLeastOnce: true, Pages: t.ArtifactDir()}
	l := &underLoad{load.Start(opt), t}
	for i := range times {
		// These jobs let the workers spread over all nodes again.
		for want := l.Report().Jobs + 500; l.Report().Jobs < want; {
			done := l.Report().Jobs
			within(t, harness.WaitMax, "workers to get jobs", func() error {
				if l.Report().Jobs == done {
					return fmt.Errorf("no job after the first %d", done)
				}
				return nil
			})
		}
		n := c.Nodes[i%len(c.Nodes)]
		end(n)
		n.Start()
	}
	l.end(c.Nodes[0])
	return l.Report()
}

// The log of this test has the number of repeated jobs.
func TestKillsUnderABusyQueueLoseNoJob(t *testing.T) {
	tier.Slow(t)
	kills := 9
	if tier.IsSoak() {
		kills = 50
	}
	r := underJobs(t, kills, (*harness.Node).Kill)
	if r.JobsLost > 0 {
		t.Errorf("%d jobs are lost", r.JobsLost)
	}
	t.Logf("%d kills: %d jobs, %d repeats", kills, r.Jobs, r.JobsRepeated)
}

// A node that shuts down gracefully first reports the receipts that it owes. A node that is starved of CPU time could
// still miss the time for a receipt.
//
//ci:quiet
func TestRollingRestartRepeatsNoJob(t *testing.T) {
	tier.Slow(t)
	r := underJobs(t, 6, func(n *harness.Node) {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	})
	if r.JobsLost > 0 || r.JobsRepeated > 0 {
		t.Errorf("of %d jobs, %d are lost and %d repeated", r.Jobs, r.JobsLost, r.JobsRepeated)
	}
}
