package cluster

import (
	"testing"
	"time"
)

var firstHome = Home{Files: "original", Place: "host:/data", Boot: "first"}

// startAt restarts a running node in another home.
func (d *testNode) startAt(home Home) {
	d.c.kill(d.i)
	d.home = home
	d.c.restart(d.i)
}

func TestMembersKeepTheirDataOnlyBesideARecoveredCopy(t *testing.T) {
	copied := Home{"copy", "host:/test", "first"}
	for name, x := range map[string]struct {
		served, recovered Home
		isCopy            bool
	}{
		"copy":                 {firstHome, copied, true},
		"reboot":               {firstHome, Home{"original", "host:/data", "second"}, false},
		"larger disk":          {firstHome, Home{"copy", "host:/data", "second"}, false},
		"reattached volume":    {firstHome, Home{"original", "other:/data", "second"}, false},
		"copy that has served": {copied, copied, false},
		"older version":        {Home{}, copied, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t, 420, 3, withEpochs)
			d, old := c.node(3), c.node(1)
			for _, home := range []Home{firstHome, x.served} {
				d.startAt(home)
				c.until("the node has caught up", 10*time.Second, c.settled)
				c.commit("write")
			}
			for _, o := range c.nodes {
				c.kill(o.i)
			}

			d.home = x.recovered
			if report := d.recoverUnasked(); (report.CopyOf == firstHome.Place) != x.isCopy {
				t.Errorf("the report names the original %q; is a copy: %v", report.CopyOf, x.isCopy)
			}
			c.restart(3)
			c.restart(1)
			old.allowStopForResync()
			c.until("the old member decides", 5*time.Second, old.hasYieldedOrDeclined)
			if keeps := old.err == nil; keeps != x.isCopy {
				t.Errorf("the old member keeps its data: %v, want %v", keeps, x.isCopy)
			}
		})
	}
}

func TestSoleVoterWaitsOnlyAfterARebootOrACopy(t *testing.T) {
	for name, x := range map[string]struct {
		home            Home
		aloneWait, want time.Duration
	}{
		"restart":       {firstHome, time.Second, 0},
		"renaming":      {Home{"original", "host:/new", "first"}, time.Second, 0},
		"reboot":        {Home{"original", "host:/data", "second"}, time.Second, time.Second},
		"copy":          {Home{"copy", "host:/data", "first"}, time.Second, time.Second},
		"only loopback": {Home{"copy", "host:/data", "second"}, 0, 0},
	} {
		c := newTestCluster(t, 421, 1, nil)
		d := c.node(1)
		d.startAt(firstHome)
		c.run(2 * idleWakePeriod)
		c.editConfig = func(cfg *Config) { cfg.AloneWait = x.aloneWait }

		for _, want := range []time.Duration{x.want, 0} { // The second start is an ordinary restart.
			d.startAt(x.home)
			began := c.net.now
			c.until("the node leads", 5*time.Second, func() bool { return c.leader() != nil })
			if took := c.net.now - began; took < want || took > want+10*time.Millisecond {
				t.Errorf("%s: the node leads after %v, want %v", name, took, want)
			}
			c.run(2 * idleWakePeriod)
		}
	}
}

// The copy knows no other member and has no join list, so only the dials of the newer voters reveal its age.
func TestRestoredSingleNodeHearsVotersThatItDoesNotKnow(t *testing.T) {
	c := newTestCluster(t, 422, 1, nil)
	first := c.node(1)
	first.startAt(firstHome)
	c.run(2 * idleWakePeriod)
	older := first.fs.Clone()
	c.join(c.addNode().i, 1)
	c.join(c.addNode().i, 1)
	c.until("all nodes vote", 20*time.Second, c.settled)
	c.commit("precious")

	c.kill(1)
	c.run(3 * time.Second)
	first.fs = older
	first.home.Boot = "second"
	c.editConfig = func(cfg *Config) { cfg.AloneWait = time.Second }
	c.restart(1)
	c.awaitWriteWithoutLeadingAlone(first, "precious")
}
