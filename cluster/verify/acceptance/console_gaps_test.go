//go:build integration

package acceptance

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// These tests check that the console never presents missing information as missing data.

// neverShows makes hasNoErrors fail if any later redraw of this page shows the text.
func (b *tab) neverShows(text string) {
	b.t.Helper()
	b.text(fmt.Sprintf(`new MutationObserver(() => {
		if (document.body.innerText.includes(%q)) throw new Error('the page has shown ' + document.body.innerText);
	}).observe(document.body, { subtree: true, childList: true, characterData: true }); ''`, text))
}

// startConsoleShards opens the console of a, the only node of shard 1. The nodes d, e and f form shard 2.
func startConsoleShards(t *testing.T) (c consoleCluster, second *harness.Cluster) {
	c = consoleCluster{tab: newTab(t), Cluster: harness.Start(t, 0)}
	c.add("a")
	for _, name := range []string{"d", "e", "f"} {
		c.add(name, "--shard", "2")
	}
	second = c.Of(c.Nodes[1:])
	second.WaitVoters(3)
	c.do(chromedp.Navigate(c.urls[0]))
	return c, second
}

// moveData sends a command that moves data to shard 2, and waits until that shard has keys and no move is left.
func (c consoleCluster) moveData(command ...string) {
	t := c.tab.t
	do(t, c.Nodes[0], command...)
	within(t, harness.WaitMax, "the end of the move", func() error {
		const keysAt, movesAt = 9, 15 // the positions of these values in the map of a shard
		v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
		if err == nil && (len(v.Elems[0].Elems[movesAt].Elems) > 0 || v.Elems[1].Elems[keysAt].Int == 0) {
			err = fmt.Errorf("the shards are %v", v)
		}
		return err
	})
}

func killAll(nodes []*harness.Node) {
	for _, n := range nodes {
		n.Kill()
	}
}

func TestConsoleSaysThatAShardIsMissing(t *testing.T) {
	tier.Slow(t) // A sample takes ten seconds.
	t.Parallel()
	c, second := startConsoleShards(t)
	do(t, c.Nodes[0], "MSET", "x", "1", "y", "2", "z", "3")
	c.moveData("FOXTAIL", "MOVE", "DB", "0", "TO", "2")
	c.do(chromedp.Navigate(c.urls[0]))
	c.shows("#keys", "db0\t3\t")
	c.shows("#nodes", "To change the leader of shard 2, open the console of ")
	c.neverShows("There are no keys")

	killAll(second.Nodes)
	c.shows("#keys", "The keys of shard 2 cannot be counted")
	c.shows("#clients", "No reply from ")
	c.shows("#slow", "No reply from ")
	c.lacks("#rest", "No command has been slow")

	// The mark must outlast the period in which the nodes have stopped.
	const dataSize = ".charts > div:nth-child(3) .figure"
	c.until(`samples.at(-1)?.missing === 0 && samples.at(-1).missingShards === 1`)
	c.shows(dataSize, "– unknown (incomplete)")
	c.picture("real-shard-missing", true)

	for _, n := range second.Nodes {
		n.Launch()
	}
	c.until(`document.querySelector('#keys').innerText.includes('db0\t3\t') && !document.querySelector('.gap')`)
	c.shows(dataSize, "KB")
	c.hasNoErrors()
}

func TestConsoleMarksThePartOfAPartitionedDatabase(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c, second := startConsoleShards(t)
	talkTo(t, c.Nodes[0].Addr()).each(200, func(i int) []string { return []string{"SET", fmt.Sprint(i), "v"} })
	c.moveData("FOXTAIL", "BALANCE", "CUT")
	c.do(chromedp.Navigate(c.urls[0]))
	c.shows("#keys", "db0\t200\t")

	killAll(second.Nodes)
	c.shows("#keys", "The keys of shard 2 cannot be counted")
	c.shows("#keys", "db0\t≥ ")
	c.hasNoErrors()
}

func TestConsoleListsTheOutageOfAnotherShard(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c, second := startConsoleShards(t)
	c.shows(".votes", "3 of 3 up")

	killAll(second.Nodes)
	for _, name := range []string{"d", "e", "f"} {
		c.shows("#history ol", name+" stopped answering · shard 2")
	}
	c.text(`window.downAtMs = cluster.time; ''`)

	for _, n := range second.Nodes {
		n.Launch()
	}
	for _, name := range []string{"d", "e", "f"} {
		c.shows("#history ol", name+" is back · shard 2")
	}
	c.until(`events.some(event => event.kind === 'leader' && event.timeMs > downAtMs && event.name !== 'a')`)
	c.shows("#history ol", "became the leader · shard 2")
	c.picture("real-shard-back", true)
	c.hasNoErrors()
}

func TestConsoleOfInMemoryNodesHasNoSnapshotsAndKeepsNames(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := startConsoleCluster(t, "--appendonly", "no")
	c.until(`document.querySelector('[data-do=transfer]')`)
	c.lacks("#nodes", "Snapshot")

	// The restarted node joins with a new ID, and gets the data from the leader.
	oldID := memberID(t, c.Nodes[1])
	c.Nodes[1].Kill()
	c.shows("#history ol", "b stopped answering")
	c.Nodes[1].Start()
	c.do(chromedp.Navigate(c.urls[1]))
	c.shows("#history ol", "b is back")
	c.until(fmt.Sprintf(`cluster.nodes.length === 3 && !nodeById(%q)`, oldID))
	c.until(`/\db stopped answering/.test(document.querySelector('#history ol').textContent)`)
	c.until(`!events.some(event => event.kind === 'snapshot')`)
	c.hasNoErrors()
}

func TestConsoleOfARestartedInMemoryNodeProtectsTheOnlyCopy(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := startConsoleCluster(t, "--appendonly", "no")
	do(t, c.Nodes[0], "SET", "kept", "1")
	killAll(c.Nodes[1:])
	for _, n := range c.Nodes[1:] {
		n.Launch()
	}

	c.shows(".verdict", "the data remains only in the memory of")
	c.lacks(".verdict", "Check that the nodes in --join are running")
	c.shows("#keys", "may not know all keys")
	c.lacks("#rest", "There are no keys")
	c.lacks("#rest", "No client is connected")
	c.picture("real-only-copy", true)

	c.do(chromedp.Navigate(c.urls[0]))
	c.shows("#keys", "db0\t1\t")
	c.hasNoErrors()
}
