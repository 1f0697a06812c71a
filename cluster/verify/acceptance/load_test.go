package acceptance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/load"
)

// underLoad is a workload of clients that runs against a cluster while a test injects faults.
type underLoad struct {
	*load.Load
	t *testing.T
}

// startLoad starts clients that read and write until the returned workload is ended.
func startLoad(t *testing.T, c *harness.Cluster) *underLoad {
	t.Helper()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	opt := load.Options{Addrs: c.Addrs(), Seed: seed, Rate: rounds(500, 2000, 2000), Pages: t.ArtifactDir()}
	return &underLoad{load.Start(opt), t}
}

// waitProgress waits until n more writes of the retrying client have succeeded. The time limit applies to each ten
// writes, so that the test detects a stall, but does not judge the speed of a busy machine.
func (l *underLoad) waitProgress(n int64) {
	l.t.Helper()
	for end := l.Progress() + n; l.Progress() < end; {
		want := min(l.Progress()+10, end)
		within(l.t, harness.WaitMax, "writes to go through", func() error {
			if got := l.Progress(); got < want {
				return fmt.Errorf("%d of %d", got, want)
			}
			return nil
		})
	}
}

// end stops the clients, and verifies their histories together with a final read of the data at node n.
func (l *underLoad) end(n *harness.Node) {
	l.t.Helper()
	l.Stop()
	if err := l.Verify(n.Addr()); err != nil {
		l.t.Error(err)
	}
	r := l.Report()
	if err := r.Bad(); err != nil {
		l.t.Error(err)
	}
	l.t.Log(r)
}

func median(d []time.Duration) time.Duration {
	s := slices.Sorted(slices.Values(d))
	return s[len(s)/2]
}
