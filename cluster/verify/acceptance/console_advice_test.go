//go:build integration

package acceptance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/redis"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// These tests check that the console gives no advice that would do harm.

// startConsoleNode opens the console of a single node, which is named a.
func startConsoleNode(t *testing.T, args ...string) consoleCluster {
	c := consoleCluster{tab: newTab(t), Cluster: harness.Start(t, 0)}
	c.add("a", args...)
	c.do(chromedp.Navigate(c.urls[0]))
	c.shows(".votes", "1 of 1 up")
	return c
}

func TestConsoleShowsAFirstSynchronizationAsAMigration(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	source := redis.Start(t)
	source.Fill(200_000)
	gate := source.StartGate()
	c := startConsoleNode(t)
	for _, text := range []string{"fail on", "is starting", "long command", "recover"} {
		c.neverShows(text)
	}

	do(t, c.Nodes[0], "REPLICAOF", "127.0.0.1", gate.Port)
	c.shows("h1", "A migration is in progress")
	c.shows(".troubles", " KB after ")
	c.until(`cluster.report.troubles.every(problem => problem.level === 'well' || problem.kind === 'disk-slow')`)
	c.lacks("#verdict", "REPLICAOF NO")

	gate.Open()
	c.shows("#verdict", "REPLICAOF NO ONE")
	c.hasNoErrors()
}

func TestConsoleWarnsOfASilentSource(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	source := redis.Start(t)
	c := startConsoleNode(t)
	do(t, c.Nodes[0], "REPLICAOF", "127.0.0.1", source.Port)
	c.shows("#verdict", "REPLICAOF NO ONE")

	source.Signal(syscall.SIGSTOP)
	c.shows(".verdict.warning", "is silent")
	c.neverShows("REPLICAOF NO ONE")
	c.neverShows("migration is in progress")

	// After a minute the node gives up the connection. The next attempt hangs too, and must not hide the error.
	within(t, harness.ManyCommitsMax, "the next attempt", func() error {
		v, err := harness.Ask(c.Nodes[0].Addr(), "ROLE")
		if err == nil && v.Elems[3].Str != "connecting" {
			err = fmt.Errorf("the link is in the state %s", v.Elems[3].Str)
		}
		return err
	})
	c.text(`window.attemptSeenAt = Date.now(); ''`)
	c.until(`cluster.time > attemptSeenAt`)
	c.shows("#verdict", "cannot replicate from")
	c.hasNoErrors()
}

func TestConsoleOfAWorkingShardAdvisesNoRecoveryForALostShard(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const actions = `cluster.report.troubles.flatMap(problem => problem.steps ?? []).map(step => step.action).join()`
	c := startConsoleNode(t)
	c.add("b", "--shard", "2")

	c.Nodes[1].Kill()
	c.shows("#verdict", "permanently lost")
	if advised := c.text(actions); strings.Contains(advised, "recover") {
		t.Errorf("with shard 2 down, the console advises %s", advised)
	}

	c.Nodes[1].Start()
	c.Nodes[1].WaitReady()
	c.Nodes[0].Kill()
	c.do(chromedp.Navigate(c.urls[1]))
	c.shows("#verdict", "permanently lost")
	c.until(actions + `.includes('restore') && !` + actions + `.includes('recover')`)
	c.hasNoErrors()
}

func TestSecondClickOnMakeLeaderSendsNoRequest(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startConsoleCluster(t)
	old := c.Leader()
	c.neverShows("Nothing was done")

	// One further click comes before the reply, and one between the reply and the page's next poll.
	c.until(`(() => {
		const button = document.querySelector('[data-do=transfer]');
		if (!button) return false;
		const send = fetch;
		window.posts = 0;
		window.fetch = (path, options) => (posts += options.method === 'POST', send(path, options));
		new MutationObserver(() => button.click()).observe(byId('said'), { childList: true });
		button.click();
		button.click();
		return true;
	})()`)
	c.shows("#said", "is the leader now")
	waitReplaced(t, c.Cluster, old)
	c.until(`document.querySelector('[data-do=transfer]:not([aria-disabled])')`)
	if posts := c.text(`String(posts)`); posts != "1" {
		t.Errorf("the page has sent %s requests", posts)
	}
	c.hasNoErrors()
}

func TestConsoleExplainsAnUnwritableArchive(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	archive := filepath.Join(t.TempDir(), "archive")
	c := startConsoleNode(t, "--archive", archive)
	within(t, harness.WaitMax, "the directory of the archive", func() error {
		_, err := os.Stat(archive)
		return err
	})

	// Permissions do not stop root, so a file takes the place of the directory.
	within(t, harness.WaitMax, "the replacement of the directory", func() error {
		return errors.Join(os.RemoveAll(archive), os.WriteFile(archive, nil, 0o600))
	})
	do(t, c.Nodes[0], "SET", "key", "value")
	c.until(`cluster.report.troubles.some(problem => problem.kind === 'archive-failed')`)
	c.shows(".troubles", "Since ")
	c.shows(".troubles", "has not been updated for")
	c.until(fmt.Sprintf(`[...document.querySelectorAll('.step > div')].some(step => step.innerText.includes(%q))`, archive))
	c.until(`![...document.querySelectorAll('.step code')].some(command => command.textContent.endsWith(' DIR'))`)
	c.hasNoErrors()
}
