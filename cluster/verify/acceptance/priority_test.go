package acceptance

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The node with the highest leader-priority becomes the leader while a client writes, and again after it is killed and
// restarted. The nodes run in memory, because a disk that stalls on a busy machine would legitimately delay the
// transfer.
func TestPreferredNodeGainsAndRegainsLeadership(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--appendonly", "no", "--failover-hold", "60000", "--close-clients-when-unavailable", "no")
	preferred, other := c.Followers()[0], c.Leader()
	count := 0
	awaitLeadership := func() {
		t.Helper()
		harness.Within(t, 2*harness.WaitMax, "the preferred node leads", func() error {
			count++
			harness.Do(t, other, "INCR", "count")
			if got := harness.Do(t, preferred, "GET", "count"); got != strconv.Itoa(count) {
				t.Fatalf("the counter is %s after %d increments", got, count)
			}
			if info := harness.Do(t, preferred, "INFO", "raft"); !strings.Contains(info, "raft_role:leader") {
				return fmt.Errorf("its INFO is %s", info)
			}
			return nil
		})
	}
	harness.Do(t, preferred, "CONFIG", "SET", "leader-priority", "7")
	awaitLeadership()

	for n, want := range map[*harness.Node]string{preferred: "7", other: "0"} {
		if info := harness.Do(t, n, "INFO", "server"); !strings.Contains(info, "leader_priority:"+want+"\r\n") {
			t.Errorf("INFO of %s lacks the priority %s:\n%s", n.Addr(), want, info)
		}
	}
	table := regexp.MustCompile(`(?s)ROLE +PRIORITY .*` + strconv.Itoa(preferred.Port) + ` +\w+ +7 `)
	preferred.WaitFor("foxtail status shows the priority", func() error {
		out, err := exec.Command(harness.Binary(t), "status", preferred.Addr()).CombinedOutput()
		if !table.Match(out) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})

	preferred.Kill()
	preferred.Args, preferred.Join = append(preferred.Args, "--leader-priority", "7"), other.Addr()
	preferred.Start()
	preferred.WaitReady()
	awaitLeadership()
}
