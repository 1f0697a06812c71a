package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// configureSites returns a configuration in which node i has the site sites[i-1]. The suffix "/2" selects shard 2. The
// list is read at each start.
func configureSites(sites []string) func(*Config) {
	return func(cfg *Config) {
		site, isOfShard2 := strings.CutSuffix(sites[cfg.Announce.Host[1]-'1'], "/2")
		cfg.Level, cfg.Site = metadata.SitesLevel, site
		cfg.VoteTimeout = func() time.Duration { return time.Second }
		if isOfShard2 {
			cfg.Shard = 2
		}
	}
}

// newClusterWithSites starts one node for each site. The nodes join in order, so node i has the Raft ID i.
func newClusterWithSites(t *testing.T, sites ...string) *testCluster {
	t.Helper()
	c := newTestCluster(t, 1, 1, configureSites(sites))
	for range sites[1:] {
		c.join(c.addNode().i, 1)
	}
	for _, d := range c.nodes {
		c.until("all serve", 10*time.Second, d.n.MayServe)
	}
	c.run(500 * time.Millisecond)
	return c
}

func (c *testCluster) switchOver(via int, site string) (err error) {
	c.t.Helper()
	c.callAndWait(via, func(n *Node, done func()) { n.SwitchOver(site, func(e error) { err = e; done() }) })
	return err
}

func (c *testCluster) mustSwitchOver(via int, site string) {
	c.t.Helper()
	if err := c.switchOver(via, site); err != nil {
		c.t.Fatalf("the switchover to %s fails: %v\n%s", site, err, c)
	}
}

func (c *testCluster) requireRefusal(err error, part string) {
	c.t.Helper()
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), part) {
		c.t.Errorf("got %v, want a refusal with %q", err, part)
	}
}

func TestStandbyGetsNoVote(t *testing.T) {
	c := newClusterWithSites(t, "", "", "", "west", "west")
	c.kill(3)
	c.requireVotersStay(2*time.Second, 1, 2, 3)

	var err error
	standby := c.node(4).n.NodeID
	c.callAndWait(1, func(n *Node, done func()) { n.Promote(standby, func(e error) { err = e; done() }) })
	c.requireRefusal(err, "RAFT SWITCHOVER west")

	status := c.node(1).n.Status()
	if m := status.Members[3]; !status.HasSites || m.Site != "west" || !m.IsStandby || m.IsDesired || m.Voter {
		t.Errorf("the status of the standby is %+v", m)
	}
	if m := status.Members[0]; m.Site != "main" || m.IsStandby || !m.IsDesired {
		t.Errorf("the status of a voter is %+v", m)
	}
}

func TestOldSiteMayStopAfterASwitchover(t *testing.T) {
	c := newClusterWithSites(t, "", "", "", "west", "west", "west")
	c.commit("before")
	c.mustSwitchOver(5, "WEST")
	c.mustSwitchOver(5, "main")
	c.awaitVoters(time.Second, 1, 2, 3)
	c.mustSwitchOver(2, "west")

	c.killEach(1, 2, 3)
	c.commit("after")
	if got := c.node(6).sm.entries; !slices.Equal(got, []string{"before", "after"}) {
		t.Errorf("the new site has %q", got)
	}
}

func TestSwitchoverIsRefusedIfTheSiteIsNotReady(t *testing.T) {
	c := newClusterWithSites(t, "", "west", "west", "west", "west")
	c.requireRefusal(c.switchOver(1, "wset"), "no member has the site wset")
	c.requireRefusal(c.switchOver(1, ""), "the name of a site")
	c.killEach(4)
	c.requireRefusal(c.switchOver(1, "west"), "n4:1 would get a vote")
	c.requireVotersStay(time.Second, 1)

	c.restart(4)
	c.until("the node serves", 5*time.Second, c.node(4).n.MayServe)
	c.killEach(5) // This node would get no vote.
	c.mustSwitchOver(1, "west")
	c.awaitVoters(time.Second, 2, 3, 4)
}

// The dead learner at the main site must not prevent the operator from undoing the switchover.
func TestSwitchoverToASilentSiteSparesTheActiveSite(t *testing.T) {
	c := newClusterWithSites(t, "", "", "", "", "west")
	c.killEach(4)
	c.node(5).paused = true
	if err := c.switchOver(1, "west"); !errors.Is(err, ErrSwitchingOver) {
		t.Fatalf("got %v, want ErrSwitchingOver", err)
	}
	c.commit("write")
	isVotingStandby := func(m nodestatus.Member) bool { return m.Site == "main" && m.IsStandby && m.Voter }
	if g := c.node(1).n.Status().Groups[1]; !slices.ContainsFunc(g.Members, isVotingStandby) {
		t.Errorf("the status misses the unfinished switchover: %+v", g)
	}

	c.mustSwitchOver(1, "main")
	c.node(5).paused = false
	c.requireVotersStay(2*time.Second, 1, 2, 3)
}

// The second request arrives at each moment of the first switchover, also while a change of voters is under way.
func TestUndoneSwitchoverIsConfirmedOnlyWhenItsVotesAreBack(t *testing.T) {
	for delay := time.Duration(0); delay < 200*time.Millisecond; delay += 40 * time.Millisecond {
		c := newClusterWithSites(t, "", "west")
		c.net.delayFrom = map[string]time.Duration{c.node(2).addr.Bus(): 40 * time.Millisecond}
		c.node(1).n.SwitchOver("west", func(error) {})
		c.run(delay)
		c.mustSwitchOver(1, "main")
		c.kill(2)
		c.commit(fmt.Sprint("write after ", delay))
	}
}

func TestSwitchoverMovesEveryShard(t *testing.T) {
	sites := []string{"", "/2", "west", "west/2"}
	c := newClusterWithSites(t, sites[:3]...)
	c.requireRefusal(c.switchOver(1, "west"), "no member of shard 2")

	c.editConfig = configureSites(sites)
	c.join(c.addNode().i, 1)
	c.until("the standby of shard 2 serves", 10*time.Second, c.node(4).n.MayServe)
	c.run(500 * time.Millisecond)
	c.mustSwitchOver(1, "west")
	c.killEach(1, 2)
	c.writeTo(1, "one", 3)
	c.writeTo(2, "two", 4)
}

func TestRenamingASiteKeepsItsVoters(t *testing.T) {
	sites := []string{"", "", "", "west", "west"}
	c := newClusterWithSites(t, sites...)
	for i := 1; i <= 3; i++ {
		sites[i-1] = "east"
		c.kill(i)
		c.restart(i)
		c.awaitVoters(time.Second, 1, 2, 3) // The node replays its log.
		c.requireVotersStay(2*time.Second, 1, 2, 3)
	}
	if got := c.node(4).n.meta.ActiveSite(1); got != "east" {
		t.Errorf("the active site is %s, want east", got)
	}
}

func TestRecoveredShardMovesToTheSiteOfItsSurvivor(t *testing.T) {
	c := newClusterWithSites(t, "", "/2", "west", "west/2")
	c.writeTo(2, "write", 2)
	c.run(200 * time.Millisecond)
	c.killEach(2)
	if err := c.node(4).recoverAndRestart(); err != nil {
		t.Fatal(err)
	}
	meta := c.node(1).n.meta
	c.until("the site west is active", 5*time.Second, func() bool { return meta.ActiveSite(2) == "west" })
	if got := meta.ActiveSite(1); got != metadata.MainSite {
		t.Errorf("the first shard has moved to the site %s", got)
	}
}

func TestStandbyThrottlesNoWrite(t *testing.T) {
	c := newClusterWithSites(t, "", "", "west")
	request := throttleRequest{cause: forSnapshot, isFast: true}
	if share := c.requestThrottlingFor(time.Second, c.node(3), request, c.node(1)); share != 0 {
		t.Errorf("writes have waited for the standby for %.2f of the time", share)
	}
	if share := c.requestThrottlingFor(time.Second, c.node(2), request, c.node(1)); share == 0 {
		t.Error("writes have not waited for a learner of the active site: nothing was tested")
	}
}

func TestSitesWaitForTheirFeatureLevel(t *testing.T) {
	c := newTestCluster(t, 1, 1, func(cfg *Config) {
		configureSites([]string{"east", "west"})(cfg)
		cfg.LevelMax = func() int { return metadata.SitesLevel - 1 }
	})
	c.run(time.Second)
	c.start(c.addNode(), "n1:1")
	request := c.node(2).n.JoinRequest(false)
	if !request.NonVoter {
		t.Error("a member of an older version would give the standby a vote")
	}
	c.requireRefusal(c.node(1).n.roster.checkJoin(request), "feature level 16")
	c.requireRefusal(c.switchOver(1, "east"), "feature level 16")
	if snapshot, err := c.node(1).n.meta.Encode(); err != nil || strings.Contains(string(snapshot), "site") {
		t.Errorf("the metadata below the level is %s, %v", snapshot, err)
	}
}

// newEmptyNodesWithSites returns one stopped node for each site, and the join list of all of them.
func newEmptyNodesWithSites(t *testing.T, sites ...string) (c *testCluster, join string) {
	c = &testCluster{t: t, net: newTestNet(1), rand: newTestNet(1).rand}
	c.editConfig = func(cfg *Config) {
		configureSites(sites)(cfg)
		d := c.nodeAtBusAddr(cfg.Announce.Bus())
		cfg.Ask = func(addr string, q Question, body []byte, done func([]byte, error)) {
			c.askNow(addr, q, body, func(b []byte, err error) { d.posted = append(d.posted, func() { done(b, err) }) })
		}
	}
	for range sites {
		join += " " + c.addNode().addr.Client()
	}
	return c, join
}

func TestNewClusterBeginsAtTheMainSite(t *testing.T) {
	for _, sites := range [][]string{{"west", "west", "west", "", "", ""}, {"west", "", "", ""}, {"west", "west", ""}} {
		c, join := newEmptyNodesWithSites(t, sites...)
		for _, d := range c.nodes {
			c.start(d, join)
			c.run(700 * time.Millisecond)
		}
		c.until("all are members", 20*time.Second, func() bool {
			return !slices.ContainsFunc(c.nodes, func(d *testNode) bool { return d.n.Joining() }) && c.settled()
		})
		for i, d := range c.nodes {
			if d.n.groups.all[1].isVoter() != (sites[i] == "") || d.n.Serving().AwaitsVoters() {
				t.Errorf("with the sites %q, node %d has the wrong role, or waits\n%s", sites, d.i, c)
			}
		}
	}
}

func TestNoClusterBeginsWithDoubtfulSites(t *testing.T) {
	for _, test := range []struct {
		sites   []string
		running int
		want    string
	}{
		{[]string{"a", "b", "c"}, 3, "availability-zone"},
		{[]string{"a", "a", "b"}, 3, "availability-zone"},
		{[]string{"", "b", "c"}, 3, "availability-zone"},
		{[]string{nodestatus.MainSite, "", "", "west"}, 3, "a standby may have the data: start n4:1"},
	} {
		c, join := newEmptyNodesWithSites(t, test.sites...)
		for _, d := range c.nodes[:test.running] {
			c.start(d, join)
		}
		c.run(3 * time.Second)
		for _, d := range c.nodes[:test.running] {
			if got := d.n.Status().JoinTrouble.Text; !d.n.Joining() || !strings.Contains(got, test.want) {
				t.Errorf("with the sites %q, node %d says %q, want %q", test.sites, d.i, got, test.want)
			}
		}
	}
}

// The old voter has returned empty. The survivor cannot report its recovery, so the metadata still wants that voter.
func TestRecoveredShardReturnsNoVoteToTheFailedSite(t *testing.T) {
	c := newClusterWithSites(t, "", "/2", "west/2")
	c.writeTo(2, "write", 2)
	c.rejoinEmpty(1, 2)
	c.run(time.Second)
	if err := c.node(3).recoverAndRestart(); err != nil {
		t.Fatal(err)
	}
	c.net.partition(c.node(3).addr.Bus(), c.node(1).addr.Bus())

	c.until("the empty node has the data", 20*time.Second, func() bool { return len(c.node(2).sm.entries) > 0 })
	c.run(2 * time.Second)
	if c.node(2).n.groups.byID(2).isVoter() {
		t.Errorf("the failed site has its vote back\n%s", c)
	}
	if c.node(3).n.meta.ActiveSite(2) != metadata.MainSite {
		t.Error("the metadata has learned of the recovery: nothing was tested")
	}
}

// The node that is asked has no link to the old voter of the other shard, whose demotion takes long.
func TestSwitchoverWaitsForTheUnseenVoterOfAnotherShard(t *testing.T) {
	c := newClusterWithSites(t, "", "/2", "west", "west/2")
	c.net.partition(c.node(2).addr.Bus(), c.node(3).addr.Bus())
	c.until("the link is gone", 20*time.Second, func() bool { return !c.node(3).n.peers.isSelfOrUp(2) })
	c.net.delayFrom = map[string]time.Duration{c.node(2).addr.Bus(): 150 * time.Millisecond}

	c.mustSwitchOver(3, "west")
	c.killEach(1, 2)
	c.writeTo(2, "write", 4)
}

func TestStandbyDoesNotCountForAMove(t *testing.T) {
	c := newClusterWithSites(t, "", "", "", "/2", "west/2", "west/2")
	c.writeTo(2, "write", 4)
	move := metadata.Move{From: 1, To: 2}
	if got := c.node(1).n.Awaits(move); !strings.Contains(got, "it has 1 and needs 3") {
		t.Errorf("a move from three voters to one voter says %q", got)
	}
	if c.node(4).n.EnoughHave(move, 1) {
		t.Error("three voters may delete a database that a single voter has")
	}
}

func TestMoveWaitsForTheStandbyOfItsTarget(t *testing.T) {
	sites := []string{"", "/2", "west", "west/2", "west/2"}
	c := newClusterWithSites(t, sites[:3]...)
	c.writeTo(2, "write", 2)
	move, err := c.wantMove(1, 3, 2)
	if err != nil {
		t.Fatal(err)
	}
	target := c.node(2).n
	hasEnough := func() bool { return target.EnoughHave(move, target.groups.byID(2).applied) }
	requireWait := func(want string) {
		t.Helper()
		if got := target.Awaits(move); !strings.Contains(got, want) || hasEnough() {
			t.Errorf("the move says %q, want %q, and its source may delete the data: %v", got, want, hasEnough())
		}
	}
	requireWait("a node of shard 2 at the site west")

	c.editConfig = configureSites(sites)
	c.join(c.addNode().i, 1)
	c.join(c.addNode().i, 1)
	mayGoOn := func() bool { return target.Awaits(move) == "" && target.IsKnownToStandby(move) && hasEnough() }
	c.until("the move goes on", 10*time.Second, mayGoOn)

	c.node(5).paused = true
	c.writeTo(2, "the database has arrived", 2, 4)
	if hasEnough() {
		t.Error("the source may delete a database that a standby node lacks")
	}
	c.killEach(5)
	requireWait("the standby n5:1")
}

func TestMainSiteStopsWithoutWaitingForTheStandby(t *testing.T) {
	c := newClusterWithSites(t, "", "", "", "west")
	c.node(4).paused = true
	for _, d := range c.nodes[:3] {
		d.n.PrepareStop()
	}
	for _, d := range c.nodes[:3] {
		c.until(fmt.Sprintf("node %d may stop", d.i), time.Second, d.n.MayStop)
	}
}

func TestSwitchoverIsRefusedIfTheAskedNodeDoesNotServe(t *testing.T) {
	c := newClusterWithSites(t, "", "west")
	c.node(2).n.Serving().Announce(nodestatus.Serving{Unavailable: true})
	c.requireRefusal(c.switchOver(2, "west"), "n2:1 would get a vote")
}
