//go:build integration

package acceptance

import (
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

func TestConsoleShowsUsageAndOmitsASilentShard(t *testing.T) {
	t.Parallel()
	c := consoleCluster{tab: newTab(t), Cluster: harness.Start(t, 0)}
	c.add("a")
	c.add("d", "--shard", "2")
	first, second := c.Nodes[0], c.Nodes[1]
	do(t, first, "SET", "page", "1")
	c.moveData("FOXTAIL", "MOVE", "DB", "0", "TO", "2")
	do(t, first, "CONFIG", "SET", "db0-maxmemory", "1mb allkeys-lru", "db1-maxmemory", "1kb noeviction")

	const user = "<marquee>shop</marquee>"
	do(t, first, "ACL", "SETUSER", user, "on", ">old", ">new", "~*", "+@all")
	app, err := harness.Dial(first.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { app.Close() })
	for _, line := range []string{"AUTH " + user + ":new", "GET page", "SELECT 1", "SETRANGE job 2000 x"} {
		if reply, err := app.Do(strings.Fields(line)...); err != nil || reply.IsError() {
			t.Fatalf("%s: %v, %v", line, reply, err)
		}
	}

	c.do(chromedp.Navigate(c.urls[0]))
	c.shows("#databases", "1.0 MB\tallkeys-lru\t100 %\t0")
	c.shows("#databases", "db1 full\t")
	c.shows("#users", user+"\t1\t0\t0 bytes\t0 bytes\t1: no login; 2: 1 client")
	c.until(`!document.querySelector('marquee')`)
	c.picture("usage", true)

	second.Pause()
	c.shows("#databases", "The databases of shard 2 cannot be counted")
	c.shows("#users", "The clients of d are not counted")
	c.lacks("#databases", "db0")
	c.picture("usage-silent-shard", true)

	second.Signal(syscall.SIGCONT)
	c.shows("#databases", "db0\t")
	c.hasNoErrors()
}
