package acceptance

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// demoPorts reserves the client, HTTP and peer ports for the nodes of foxtail demo, and returns the first client port.
func demoPorts(t *testing.T, nodes int) int {
	t.Helper()
	var err error
	for first := 20000; first < 22000; first += nodes {
		err = nil
		for port := first; port < first+nodes && err == nil; port++ {
			err = errors.Join(process.Reserve(port), process.Reserve(port+1000), process.Reserve(port+2000),
				process.Reserve(port+10000))
		}
		if err == nil {
			return first
		}
	}
	t.Fatalf("no free ports: %v", err)
	return 0
}

// The client of foxtail demo must survive the failure of its node, and the demo must print a command that restarts that
// node. A second demo on the same ports must not mistake the first demo's nodes for its own.
func TestDemoSurvivesNodeFailure(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	port := demoPorts(t, 6)
	demo := func() *exec.Cmd {
		return child.Command(harness.Binary(t), "demo", "--nodes", "6", "--shards", "2", "--port", fmt.Sprint(port))
	}
	first := demo()
	out, err := first.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := first.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		if err := first.Wait(); err != nil {
			t.Error(err)
		}
	})
	// Close the pipe after a timeout, so that a missing line fails the test instead of blocking the scanner forever.
	defer time.AfterFunc(3*harness.WaitMax, func() { out.Close() }).Stop()
	lines := bufio.NewScanner(out)
	until := func(pattern string) []string {
		t.Helper()
		for lines.Scan() {
			if m := regexp.MustCompile(pattern).FindStringSubmatch(lines.Text()); m != nil {
				return m
			}
		}
		t.Fatalf("the demo ended without %q", pattern)
		return nil
	}
	until("The cluster started")
	for node := range 6 {
		if _, err := harness.Ask(fmt.Sprint("127.0.0.1:", port+node), "PING"); err != nil {
			t.Errorf("the node at port %d does not serve at the time of the banner: %v", port+node, err)
		}
	}
	if count, err := harness.Ask(fmt.Sprint("127.0.0.1:", port), "GET", "demo:counter"); err != nil || count.Str != "1" {
		t.Errorf("the counter is %q (%v) at the time of the banner, want the client's first write", count.Str, err)
	}
	set := until(`redis-cli -p (\d+) (SET .*)`)
	if _, err := harness.Ask("127.0.0.1:"+set[1], strings.Fields(set[2])...); err != nil {
		t.Fatal(err)
	}
	curl := restNode{"http://" + until(`curl (\S+)$`)[1], &http.Client{}}
	defer curl.client.CloseIdleConnections()
	if string(curl.must(t, 200, "GET", "", "")) != "hello" {
		t.Error("the line with curl does not work")
	}
	killed := until(`A client is connected to port (\d+)`)[1]
	pid := until(`kill -9 (\d+)`)[1]
	until("Ctrl-C")
	if said, err := demo().CombinedOutput(); err == nil || !strings.Contains(string(said), "another demo running?") {
		t.Errorf("a second demo: %v, %q", err, said)
	}
	if err := child.Command("kill", "-9", pid).Run(); err != nil {
		t.Fatal(err)
	}
	until("has stopped: signal: killed")
	again := child.Command("sh", until(`^  sh (\S+)$`)[1])
	outcome := until(`^The client continues at port (\d+): INCR demo:counter returned 2 |^The client.*`)
	if outcome[1] == "" || outcome[1] == killed {
		t.Errorf("after the death of the node at port %s: %s", killed, outcome[0])
	}
	if err := again.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := again.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = again.Wait() // Wait only reports the kill signal.
	}()
	for begin := time.Now(); ; time.Sleep(5 * time.Millisecond) { // The sleep is only the polling interval.
		_, err := harness.Ask("127.0.0.1:"+killed, "EXISTS", "a")
		if err == nil {
			break
		}
		if time.Since(begin) > harness.WaitMax {
			t.Fatal(err)
		}
	}
}
