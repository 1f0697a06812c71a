package copies

import (
	"errors"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestInMemoryNodeReportsDataThatItDoesNotLoad(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const warning = "the data in the directory is NOT loaded"
	n := harness.NewNode(t, "durable")
	n.Start()
	do(t, n, "SET", "k", "v")
	n.Kill()
	if strings.Contains(n.Log(), warning) {
		t.Error("a durable node has warned")
	}
	n.Args = append(n.Args, "--appendonly", "no")
	n.Start()
	n.WaitFor("the warning", func() error {
		if !strings.Contains(n.Log(), warning) {
			return errors.New("the log lacks it")
		}
		return nil
	})
	// This is the command that the node's warning recommends.
	foxtail(t, 0, "restore", n.Dir, "--keys", "*", "--to", n.Addr())
	if got := do(t, n, "GET", "k"); got != "v" {
		t.Errorf("k is %q", got)
	}
}
