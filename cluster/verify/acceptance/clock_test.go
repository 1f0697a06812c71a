package acceptance

import (
	"errors"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

const tenYearsMs = "315360000000"

// The leader's clock jumps ten years ahead, so its next write could expire every key with a TTL. The clocks of the two
// followers disagree, so the leader must log the problem and be replaced, and the key must survive.
func TestLeaderClockSkewDoesNotExpireKeys(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--enable-debug-command", "yes")
	l := c.Leader()
	do(t, l, "SET", "session", "1", "EX", "1000")
	do(t, l, "DEBUG", "CLOCK-OFFSET", tenYearsMs)
	do(t, l, "SET", "a", "b")
	within(t, harness.WaitMax, "the log of the leader", func() error {
		if !strings.Contains(l.Log(), "the clock of this node is wrong") {
			return errors.New("it does not say that the clock is wrong")
		}
		return nil
	})
	waitReplaced(t, c, l)
	for _, n := range c.Nodes {
		if got := do(t, n, "GET", "session"); got != "1" {
			t.Errorf("%s: session is %q", n.Name, got)
		}
	}
}

// A single node cannot detect that its clock is ten years ahead, so the wrong time enters the log. After the operator
// has corrected the clock, RAFT TIME RESET sets the log's time back, and keys expire normally again.
func TestTimeIsResetByAnOperator(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, "--enable-debug-command", "yes")
	n := c.Nodes[0]
	do(t, n, "DEBUG", "CLOCK-OFFSET", tenYearsMs)
	do(t, n, "SET", "a", "b")
	do(t, n, "DEBUG", "CLOCK-OFFSET", "0")
	do(t, n, "RAFT", "TIME", "RESET")
	do(t, n, "SET", "short", "1", "PX", "50")
	within(t, harness.WaitMax, "a key expires", func() error {
		if do(t, n, "GET", "short") != "" {
			return errors.New("it is still there")
		}
		return nil
	})
}
