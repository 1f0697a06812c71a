//go:build integration

package acceptance

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/laurocaetano/foxtail/cluster/node/web"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	started "github.com/laurocaetano/foxtail/resp/launch"
)

// These tests check that the console does not mislead an operator while the cluster changes.

// consoleCluster is a browser beside the nodes a, b and c, which all have a console.
type consoleCluster struct {
	*tab
	*harness.Cluster
	urls []string
}

// add starts a node with a name and a console.
func (c *consoleCluster) add(name string, args ...string) {
	port := fmt.Sprint(harness.FreePort(c.tab.t))
	c.Add(append([]string{"--node-name", name, "--http-port", port}, args...)...)
	c.urls = append(c.urls, "http://127.0.0.1:"+port)
}

// startConsoleCluster opens the console of the last node.
func startConsoleCluster(t *testing.T, args ...string) consoleCluster {
	c := consoleCluster{tab: newTab(t), Cluster: harness.Start(t, 0)}
	for _, name := range []string{"a", "b", "c"} {
		c.add(name, args...)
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

// lacks fails the test if the present text of an element contains part.
func (b *tab) lacks(selector, part string) {
	b.t.Helper()
	if text := b.text(fmt.Sprintf(`document.querySelector(%q).innerText`, selector)); strings.Contains(text, part) {
		b.t.Errorf("%s has %q:\n%s", selector, part, text)
	}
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
	do(t, c.Nodes[2], "SET", "kept", "1")
	c.Nodes[0].Kill()
	if err := os.RemoveAll(c.Nodes[0].Dir); err != nil {
		t.Fatal(err)
	}

	const command = `[...document.querySelectorAll('.step')].find(step => step.innerText.includes('permanently lost'))
		?.querySelector('code').textContent`
	c.until(command)
	c.picture("real-lost", true)
	c.until(`document.querySelector('tr.off [data-head^=Lag]').textContent.match(/^(–|0)$/)`)
	obedient.New(t).Start(obedient.Step{Command: c.text(command)})
	within(t, harness.WaitMax, "the data of the new node", repliesWith(c.Nodes[0], "1", "GET", "kept"))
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

	// The nodes keep asking for the stopped node, and those questions are no requests of clients.
	c.until(`samples.some(sample => sample.missing === 0 && sample.requests === 0 && sample.p99Usec === 0)`)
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
	b := openScene(t, scene{name: "idle", host: "10.0.0.%d", shards: 1, age: 400})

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
	b.until(`document.activeElement.innerText !== 'Log out'`)
	b.hasNoErrors()
}

func TestConsoleStopsAskingWhenItsUserIsRefused(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	n := startMonitoredNode(t)
	n.setRules(watcherRules)
	b.do(chromedp.Navigate("http://" + n.httpAddr))
	b.logIn("ann", "secret")
	b.shows(".votes", "1 of 1 up")
	const skipsPolls = `(() => {
		const before = pollCount;
		pollIfDue();
		return !isPolling && pollCount === before;
	})()`

	n.setRules("")
	b.shows("h1", "This user may not see the cluster")
	b.shows("#login", "Log out")
	b.until(skipsPolls)

	n.setRules(watcherRules)
	b.do(chromedp.Navigate("http://" + n.httpAddr))
	b.shows(".votes", "1 of 1 up")
	n.do("ACL LOG RESET")
	n.do("ACL SETUSER ann resetpass >changed")
	b.shows("h1", "Log in to see the cluster")
	b.until(skipsPolls)
	b.do(chromedp.Navigate("http://" + n.httpAddr))
	b.logIn("ann", "changed")
	b.shows(".votes", "1 of 1 up")
	n.expectErrors("a changed password",
		"denied AUTH", "errorstat_WRONGPASS:count=1", "failed_calls=1", "total_error_replies:1")
	b.hasNoErrors()
}

func TestRemovalDialogNamesTheLearnerThatGetsTheVote(t *testing.T) {
	t.Parallel()
	c := startConsoleCluster(t)
	c.Nodes[1].Kill()
	c.press("remove")
	c.shows("dialog[open]", "Start the new node first")
	c.press("close")

	// A learner soon stands in for a member that is down, so the test gives the page the state before that moment.
	c.text(`cluster.nodes.push({ name: 'd', state: 'up', voter: false, fields: {} });
		document.querySelector('[data-do=remove]').click();
		cluster.nodes.pop(); ''`)
	c.shows("dialog[open]", "d has joined, and gets the vote")
	c.lacks("dialog[open]", "Start the new node first")
	c.hasNoErrors()
}

// openScene shows a fake cluster in a new tab.
func openScene(t *testing.T, s scene) *tab {
	b := newTab(t)
	server := httptest.NewServer(web.NewServer(s, slog.New(slog.DiscardHandler), nil).Handler)
	t.Cleanup(server.Close)
	b.do(chromedp.Navigate(server.URL))
	b.until(`document.querySelector('.chart')`)
	return b
}

func TestCopiedCommandKeepsConsecutiveSpaces(t *testing.T) {
	t.Parallel()
	b := openScene(t, scene{host: "10.0.0.%d", shards: 1, age: 400, absent: troubles{3: portClosed},
		started: started.Launch{By: started.Hand, Program: "'/opt/my  tools/foxtail'", Dir: "/data"}})
	b.press("copy")
	copied, want := b.text(`getSelection().toString()`), b.text(`cluster.report.troubles[0].steps[0].command`)
	if copied != want || !strings.Contains(copied, "my  tools") {
		t.Errorf("the button has copied %q, want %q with two spaces", copied, want)
	}
	b.hasNoErrors()
}

func TestConsoleWorksOnAPhone(t *testing.T) {
	t.Parallel()
	b := openScene(t, scene{host: "10.0.0.%d", shards: 1, age: 400})
	b.do(chromedp.EmulateViewport(360, 800, chromedp.EmulateMobile, chromedp.EmulateTouch))
	b.shows("#slow tbody", "1234.6 ms")

	// The second tap also moves the focus from one chart to another.
	for chart := range 2 {
		b.tap(fmt.Sprintf(`document.querySelectorAll('.chart')[%d]`, chart))
		b.until(`document.querySelector('.figure').innerText.includes(' at ')`)
	}
	b.tap(`document.querySelector('#history h2')`)
	b.lacks(".figure", " at ")
	b.hasNoErrors()
}

// tap touches the middle of the element that a JavaScript expression returns, and waits until the finger has left.
func (b *tab) tap(element string) {
	b.t.Helper()
	point := input.SynthesizeTapGestureParams{GestureSourceType: "touch"}
	middle := b.text(`window.isTapped = false;
		document.documentElement.addEventListener('pointerleave', () => (isTapped = true), { once: true });
		` + element + `.scrollIntoView({ block: 'center' });
		(box => box.x + box.width / 2 + ' ' + (box.y + box.height / 2))(` + element + `.getBoundingClientRect())`)
	if _, err := fmt.Sscan(middle, &point.X, &point.Y); err != nil {
		b.t.Fatal(err)
	}
	if _, err := chromedp.Call(b.ctx, input.SynthesizeTapGesture, point); err != nil {
		b.t.Fatal(err)
	}
	b.until(`isTapped`)
}
