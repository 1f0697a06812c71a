package acceptance

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A script with an infinite loop must not hang any node. A new leader is elected while the script runs, and SCRIPT KILL
// at a node other than the original leader rolls back all of the script's writes.
//
//ci:race
func TestInfiniteScriptCanBeKilledFromAnyNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--busy-reply-threshold", "200", "--failover-hold", "15000")
	leader, at := c.Leader(), c.Followers()[0]
	do(t, at, "SET", "n", "5")
	conn, err := harness.Dial(at.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Timeout = time.Minute
	if err := conn.Send("EVAL", "while true do redis.call('INCR', 'n') redis.call('SET', redis.call('GET', 'n') % 1000, 1) end", "0"); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*harness.Node{at, leader} {
		n.WaitFor("the error of a busy server", func() error {
			if v, err := harness.Ask(n.Addr(), "GET", "n"); err == nil || !strings.Contains(err.Error(), "BUSY") {
				return fmt.Errorf("GET replies %q, %v", v.Str, err)
			}
			return nil
		})
		if got := do(t, n, "PING"); got != "PONG" {
			t.Errorf("PING replies %q", got)
		}
	}
	leader.Kill()
	at.WaitFor("a script to kill", func() error {
		if v, err := harness.Ask(at.Addr(), "SCRIPT", "KILL"); err != nil || v.Str != "OK" {
			return fmt.Errorf("SCRIPT KILL replies %q, %v", v.Str, err)
		}
		return nil
	})
	if v, err := conn.Receive(); err != nil || !strings.Contains(v.Str, "killed by user") {
		t.Errorf("the script's client gets %q, %v", v.Str, err)
	}
	leader.Start()
	for _, n := range []*harness.Node{at, leader} {
		n.WaitFor("the state from before", func() error {
			v, err := harness.Ask(n.Addr(), "GET", "n")
			if keys, _ := harness.Ask(n.Addr(), "DBSIZE"); err != nil || v.Str != "5" || keys.Int != 1 {
				return fmt.Errorf("n is %q, %v, with %d keys", v.Str, err, keys.Int)
			}
			return nil
		})
	}
}

//ci:race
func TestShutdownEndsAScript(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, "--busy-reply-threshold", "200", "--shutdown-timeout", "600")
	n := c.Leader()
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Send("EVAL", "while true do end", "0"); err != nil {
		t.Fatal(err)
	}
	n.WaitFor("the error of a busy server", func() error {
		if _, err := harness.Ask(n.Addr(), "GET", "n"); err == nil || !strings.Contains(err.Error(), "BUSY") {
			return fmt.Errorf("GET fails with %v", err)
		}
		return nil
	})
	if v, err := harness.Ask(n.Addr(), "SHUTDOWN", "NOSAVE"); !errors.Is(err, io.EOF) {
		t.Errorf("SHUTDOWN replies %v, %v; it must only close the connection", v, err)
	}
	if err := n.WaitExit(); err != nil {
		t.Errorf("the process ends with %v", err)
	}
}

// The verdict on the rest of an entry spares scripts whose first writes cannot be undone. Repeated forced kills must
// still end a transaction of such scripts without visiting each.
func TestForcedKillsEndATransactionOfScriptsWithLastingWrites(t *testing.T) {
	tier.Medium(t)
	const scripts = 1000
	const script = "redis.call('INCR', 'n') while ARGV[1] do end"
	n := harness.Start(t, 1).Nodes[0]
	client := talkTo(t, n.Addr())
	client.each(20, func(int) []string { return []string{"EVAL", script, "0"} })

	reply := client.sendTransaction(slices.Repeat([][]string{{"EVAL", script, "0", "endless"}}, scripts)...)
	hasKilled := false
	within(t, harness.WaitMax, "the end of the transaction", func() error {
		_, err := harness.Ask(n.Addr(), "FOXTAIL", "KILL")
		hasKilled = hasKilled || err == nil
		if !hasKilled || err == nil {
			return fmt.Errorf("FOXTAIL KILL replies %v", err)
		}
		return nil
	})

	got := reply()
	halfDone := strings.Count(got, "first writes stay")
	if killed := strings.Count(got, "killed by user"); killed != scripts || halfDone == 0 || halfDone > scripts/2 {
		t.Errorf("%d of %d scripts were killed, and %d are half done", killed, scripts, halfDone)
	}
	client.want("GET n", strconv.Itoa(20+halfDone))
}
