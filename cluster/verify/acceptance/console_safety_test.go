//go:build integration

package acceptance

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/laurocaetano/foxtail/cluster/node/web"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// These tests check that the console does not mislead an operator while the cluster changes.

// consoleCluster is a browser beside the nodes a, b and c, which all have a console.
type consoleCluster struct {
	*tab
	*harness.Cluster
	urls []string
}

// startConsoleCluster opens the console of the last node.
func startConsoleCluster(t *testing.T) consoleCluster {
	c := consoleCluster{tab: newTab(t), Cluster: harness.Start(t, 0)}
	for _, name := range []string{"a", "b", "c"} {
		port := fmt.Sprint(harness.FreePort(t))
		c.Add("--node-name", name, "--http-port", port)
		c.urls = append(c.urls, "http://127.0.0.1:"+port)
	}
	c.WaitVoters(3)
	c.do(chromedp.Navigate(c.urls[2]))
	c.shows(".votes", "3 of 3 up, tolerates 1 failure")
	return c
}

// shows waits until the text of an element contains part.
func (b *tab) shows(selector, part string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`document.querySelector(%q)?.innerText.includes(%q)`, selector, part))
}

func TestConsoleDoesNotRemoveANodeThatHasReturned(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	c.Nodes[1].Kill()
	c.press("remove")
	c.Nodes[1].Start()
	c.shows(".votes", "3 of 3 up")

	c.do(chromedp.Click(chromedp.CSS("dialog .danger")))
	c.shows("#said", "the state of the cluster has changed")
	if info := do(t, c.Nodes[0], "INFO", "raft"); !strings.Contains(info, "raft_voters:3") {
		t.Errorf("the cluster has lost a voter:\n%s", info)
	}
	c.hasNoErrors()
}

func TestConsoleCommandReplacesALostNode(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	o := &obedientOperator{t: t, asked: c.Nodes[2], dir: t.TempDir()}
	do(t, o.asked, "SET", "kept", "1")
	o.lose(c.Nodes[0])

	const command = `[...document.querySelectorAll('.step')].find(step => step.innerText.includes('permanently lost'))
		?.querySelector('code').textContent`
	c.until(command)
	c.picture("real-lost", true)
	c.until(`document.querySelector('tr.off [data-head^=Lag]').textContent.match(/^(–|0)$/)`)
	o.start(c.text(command))
	o.expectData(c.Nodes[0])
	c.shows(".votes", "3 of 3 up, tolerates 1 failure")
	c.hasNoErrors()
}

func TestFocusedButtonKeepsItsActionWhenTheLeaderChanges(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	old := c.Leader()
	row := fmt.Sprintf(`[data-node="%s"]`, memberID(t, old))
	c.until(fmt.Sprintf(`!document.querySelector('%s[data-do=transfer]')`, row))
	c.text(fmt.Sprintf(`document.querySelector('%s[data-do=snapshot]').focus(); ''`, row))

	do(t, old, "RAFT", "TRANSFER")
	c.until(fmt.Sprintf(`document.querySelector('%s[data-do=transfer]')`, row))
	c.do(chromedp.KeyEvent("\r"))
	c.shows("dialog[open]", "Write a snapshot")
	c.hasNoErrors()
}

func TestConsoleOfARemovedNodeShowsOnlyTheRemoval(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	do(t, c.Nodes[0], "RAFT", "SERVER", "REMOVE", memberID(t, c.Nodes[2]))
	c.shows("h1", "This node was removed from the cluster")
	c.picture("real-removed", true)
	c.until(`!/quorum/.test(document.body.innerText)`)
	c.until(`!document.querySelector('section')`)
	c.hasNoErrors()
}

func TestChartsKeepOrMarkTheShareOfAStoppedNode(t *testing.T) {
	tier.Slow(t) // A sample takes ten seconds.
	t.Parallel()
	c := startConsoleCluster(t)
	talkTo(t, c.Nodes[0].Addr()).each(1000, func(int) []string { return []string{"PING"} })
	const hasLoad = `samples.reduce((sum, sample) => sum + (sample.missing ? 0 : sample.requests), 0) >= 1000`
	c.until(hasLoad)

	c.Nodes[0].Kill()
	c.shows(".votes", "2 of 3 up")
	if c.text(`String(`+hasLoad+`)`) != "true" {
		t.Error("the open console has forgotten the load of the stopped node")
	}

	c.do(chromedp.Navigate(c.urls[1]))
	c.shows("#incomplete", "lack the share of a node")
	c.until(`document.querySelector('.chart .incomplete').getBBox().width > 0`)
	c.picture("real-incomplete", true)
	c.hasNoErrors()
}

func TestConsoleListsEachChangeOfTheLeaderOnce(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	first, second := c.Leader(), c.Followers()[0]
	for _, n := range []*harness.Node{second, first, second} {
		do(t, n, "RAFT", "TRANSFER", memberID(t, n))
	}
	const terms = `events.filter(event => event.kind === 'leader').map(event => event.detail)`
	c.until(terms + `.length >= 3`)
	c.text(`pollEverything(); window.polledAt = lastReplyMs; ''`)
	c.until(`lastReplyMs > polledAt && new Set(` + terms + `).size === ` + terms + `.length`)
	c.hasNoErrors()
}

func TestChartsReturnToTheLiveFigures(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	cluster := scene{name: "idle", host: "10.0.0.%d", shards: 1, age: 400}
	server := httptest.NewServer(web.NewServer(cluster, slog.New(slog.DiscardHandler), nil).Handler)
	t.Cleanup(server.Close)
	b.do(chromedp.Navigate(server.URL))
	b.until(`document.querySelector('.chart')`)

	for _, key := range []string{kb.Escape, kb.Tab} {
		b.text(`document.querySelector('.chart').focus(); ''`)
		b.do(chromedp.KeyEvent(kb.ArrowLeft))
		b.shows(".figure", " at ")
		b.do(chromedp.KeyEvent(key))
		b.until(`!document.querySelector('.figure').innerText.includes(' at ')`)
	}
	b.hasNoErrors()
}

func TestLoginDialogShowsAWrongPassword(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	b.do(chromedp.Navigate("http://" + startMonitoredNode(t).httpAddr))
	b.logIn("default", "wrong")
	b.shows("dialog[open]", "the password is wrong")

	b.do(chromedp.KeyEvent("node-secret\r"))
	b.shows(".votes", "1 of 1 up")
	b.until(`!document.querySelector('dialog[open]') && !/wrong/i.test(document.body.innerText)`)
	b.hasNoErrors()
}
