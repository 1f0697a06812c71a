package acceptance

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The test acts as an auto-scaling group that knows only /readyz and SIGTERM, and that removes no member. The timeout
// has its default, so the loans must also happen without it.
func TestAllMachinesAreReplacedUnderWrites(t *testing.T) {
	tier.Medium(t)
	for _, mode := range []struct {
		name       string
		isNewFirst bool
		args       []string
	}{
		{"durable, old machine first", false, nil},
		{"in memory, new machine first", true, []string{"--appendonly", "no"}},
	} {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			old := harness.Start(t, 3, mode.args...).Nodes
			var target atomic.Pointer[harness.Node] // a node that is not about to stop
			target.Store(old[2])
			stopWriter := startNumberWriter(t, &target)

			for i, leaving := range old {
				stop := func() {
					if err := leaving.Stop(); err != nil {
						t.Fatalf("SIGTERM of %s: %v", leaving.Name, err)
					}
				}
				if !mode.isNewFirst {
					stop()
				}
				target.Store(startMachine(t, fmt.Sprint("new-", i), target.Load(), mode.args))
				if mode.isNewFirst {
					stop()
				}
			}

			last := target.Load()
			within(t, harness.WaitMax, "a write without any old machine", func() error {
				_, err := harness.Ask(last.Addr(), "SET", "replaced", "yes")
				return err
			})
			acknowledged := stopWriter()
			if len(acknowledged) == 0 {
				t.Fatal("no write was acknowledged")
			}
			found, err := harness.Ask(last.Addr(), append([]string{"SMISMEMBER", "numbers"}, acknowledged...)...)
			if err != nil {
				t.Fatal(err)
			}
			for i, number := range acknowledged {
				if found.Elems[i].Int != 1 {
					t.Errorf("the acknowledged number %s is lost", number)
				}
			}
		})
	}
}

// startMachine starts an empty node with a new name, and waits only for /readyz.
func startMachine(t *testing.T, name string, member *harness.Node, args []string) *harness.Node {
	t.Helper()
	port := strconv.Itoa(harness.FreePort(t))
	n := harness.NewNode(t, name, append([]string{"--node-name", name, "--http-port", port}, args...)...)
	n.Join = member.Addr()
	n.Launch()
	within(t, harness.WaitMax, "/readyz of "+name, func() error {
		return page("http://127.0.0.1:"+port+"/readyz", nil, 200, "ok")
	})
	return n
}

// startNumberWriter adds numbers to a set through the current target. The result stops the writer, and returns the
// acknowledged numbers. A failed write has an unknown outcome, so its number may be in the set or not.
func startNumberWriter(t *testing.T, target *atomic.Pointer[harness.Node]) (stop func() []string) {
	var acknowledged []string
	var isStopped atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; !isStopped.Load(); i++ {
			number := strconv.Itoa(i)
			if _, err := harness.Ask(target.Load().Addr(), "SADD", "numbers", number); err == nil {
				acknowledged = append(acknowledged, number)
			}
		}
	})

	stop = func() []string {
		isStopped.Store(true)
		writer.Wait()
		return acknowledged
	}
	t.Cleanup(func() { stop() })
	return stop
}
