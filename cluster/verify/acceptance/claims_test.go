package acceptance

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// noticedWithin is the time within which the cluster status must reflect a fault or its repair.
const noticedWithin = 10 * time.Second

// judge returns the health report that `foxtail status` would compute from the node's reply to RAFT STATUS.
func judge(n *harness.Node) (health.Report, error) {
	v, err := harness.Ask(n.Addr(), "RAFT", "STATUS")
	if err != nil {
		return health.Report{}, err
	}
	nodes, err := health.Read(v)
	if err != nil {
		return health.Report{}, err
	}
	return health.Judge(nodes), nil
}

// healthy is a special text for says, which then waits for a report that satisfies isHealthyApartFromDisks.
const healthy = "healthy"

// isHealthyApartFromDisks reports whether a cluster serves, knows its fault tolerance, and has no finding except for
// slow disks. Tests with durable nodes must tolerate that finding, because the host's disk is shared, and a node that
// lacks CPU time also measures slow fsyncs. A test that needs exit code 0 of foxtail status uses in-memory nodes.
func isHealthyApartFromDisks(r health.Report) bool {
	wantLevel := health.Well
	for _, trouble := range r.Troubles {
		if trouble.Kind != "disk-slow" {
			return false
		}
		wantLevel = health.Warning
	}
	return r.Level == wantLevel && len(r.Outages) == 0 && r.MayFail >= 0
}

// says waits until the main headline of the node's health report, or the headline of one of its problems, contains
// text.
func says(t *testing.T, n *harness.Node, text string) (r health.Report) {
	t.Helper()
	within(t, noticedWithin, "the status of "+n.Name, func() (err error) {
		r, err = judge(n)
		headlines := r.Headline
		for _, f := range r.Troubles {
			headlines += "\n" + f.Headline
		}
		if isHealthyApartFromDisks(r) {
			headlines = healthy
		}
		if err == nil && !strings.Contains(headlines, text) {
			err = fmt.Errorf("it says %q (%s) %s, and not %q", r.Headline, r.Votes, r.Detail, text)
		}
		return err
	})
	return r
}

// When the status says "tolerates 1 failure", the test kills a node. The other nodes must accept writes, and report
// that a node is down.
func TestClusterToleratesFailureThatStatusPromises(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	for i, n := range c.Nodes[:rounds(1, 3, 3)] {
		other := c.Nodes[(i+1)%3]
		if r := says(t, other, healthy); r.MayFail != 1 || !strings.Contains(r.Votes, "tolerates 1 failure") {
			t.Fatalf("all is well, and %d may fail: %s", r.MayFail, r.Votes)
		}
		n.Kill()
		do(t, other, "SET", "after", n.Name)
		says(t, other, "is down")
		within(t, noticedWithin, "the status of "+other.Name, func() error {
			r, err := judge(other)
			// MayFail is negative until the new leader has heard from the other surviving node.
			if err == nil && r.MayFail != 0 {
				err = fmt.Errorf("one of three is down, and %d more may fail", r.MayFail)
			}
			return err
		})
		n.Start()
	}
	says(t, c.Nodes[0], healthy)
}

// A hung process is still a voter with open connections, but cannot contribute to a quorum. The status must report it.
func TestStatusDetectsHungProcess(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	says(t, c.Nodes[0], healthy)
	hangs := c.Followers()[0]
	hangs.Pause()
	says(t, c.Leader(), "does not reply")
	hangs.Signal(syscall.SIGCONT)
	says(t, c.Leader(), healthy)
}

func TestStatusReportsClockSkew(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--enable-debug-command", "yes")
	l := c.Leader()
	do(t, l, "DEBUG", "CLOCK-OFFSET", "-7200000")
	for _, n := range c.Nodes {
		if r := says(t, n, "The clock of"); !strings.Contains(fmt.Sprint(r.Troubles),
			fmt.Sprintf("node %d is 2 hours behind", l.Port)) {
			t.Errorf("at %s: %+v", n.Name, r)
		}
	}
	do(t, l, "DEBUG", "CLOCK-OFFSET", "0")
	says(t, l, healthy)
}

// Data that a node writes into a deleted directory would be lost at its next start. The leader therefore stops
// accepting writes when its directory is deleted, and another node takes over.
func TestNodeWithRemovedDirectoryRejectsWrites(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	l := c.Leader()
	do(t, l, "SET", "before", "1")
	if err := os.RemoveAll(l.Dir); err != nil {
		t.Fatal(err)
	}
	// A node recreates its directory when it writes the members file or a snapshot, as it may do just after the cluster
	// has formed. The status then names the missing log file instead of the missing directory.
	detail := says(t, c.Followers()[0], "has lost its files").Troubles[0].Detail
	namesDirectory := strings.Contains(detail, l.Dir+" was removed")
	namesLogFile := strings.Contains(detail, ".seg is not in "+l.Dir)
	if !namesDirectory && !namesLogFile {
		t.Errorf("the status does not say what is missing: %s", detail)
	}
	waitReplaced(t, c, l)
	do(t, c.Leader(), "SET", "after", "1")
	if r := says(t, c.Leader(), "has lost its files"); r.MayFail > 0 {
		t.Errorf("one of three takes no writes, and %d may fail", r.MayFail)
	}
	if log := l.Log(); !strings.Contains(log, "do not stop this node") {
		t.Errorf("the log does not say so: %s", log)
	}
	if err := l.Stop(); err != nil {
		t.Fatal(err)
	}
	l.Join = c.Leader().Addr()
	l.Start() // The node is resynchronized from the other nodes.
	says(t, l, healthy)
	for _, key := range []string{"before", "after"} {
		if got := do(t, l, "GET", key); got != "1" {
			t.Errorf("%s is %q", key, got)
		}
	}
}

// A single node whose directory has disappeared rejects writes, but still serves its data from memory. It accepts
// writes again when the directory is back.
func TestSingleNodeWithRemovedDirectoryKeepsData(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := harness.Start(t, 1).Nodes[0]
	do(t, n, "SET", "before", "1")
	if err := os.Rename(n.Dir, n.Dir+"-old"); err != nil {
		t.Fatal(err)
	}
	says(t, n, "Writes fail")
	if v, _ := harness.Ask(n.Addr(), "SET", "after", "1"); !strings.HasPrefix(v.Str, "NOSPACE The directory") {
		t.Errorf("a write gets %q", v.Str)
	}
	if got := do(t, n, "GET", "before"); got != "1" {
		t.Errorf("a read gets %q", got)
	}
	if err := os.Rename(n.Dir+"-old", n.Dir); err != nil {
		t.Fatal(err)
	}
	says(t, n, healthy)
	do(t, n, "SET", "after", "1")
}

// waitReplaced waits until a node other than old is the leader.
func waitReplaced(t *testing.T, c *harness.Cluster, old *harness.Node) {
	t.Helper()
	within(t, harness.WaitMax, "another leader", func() error {
		if c.Leader() == old {
			return errors.New("it still leads")
		}
		return nil
	})
}

func memberID(t *testing.T, n *harness.Node) string {
	return regexp.MustCompile(`raft_node_id:(\w+)`).FindStringSubmatch(do(t, n, "INFO", "raft"))[1]
}
