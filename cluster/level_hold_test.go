package cluster

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// heldCluster is a cluster whose nodes have a version and a limit of the feature level that a test can change.
type heldCluster struct {
	*testCluster
	supported, limit int // for the next start of a node; the running nodes follow a change of limit at once
	logs             map[Addr]*bytes.Buffer
}

func newHeldCluster(t *testing.T, size, supported, limit int) *heldCluster {
	c := &heldCluster{supported: supported, limit: limit, logs: map[Addr]*bytes.Buffer{}}
	c.testCluster = newTestCluster(t, 1, size, func(cfg *Config) {
		withLevels(func(string) int { return c.supported })(cfg)
		cfg.LevelMax = func() int { return c.limit }
		if c.logs[cfg.Announce] == nil {
			c.logs[cfg.Announce] = &bytes.Buffer{}
		}
		cfg.Log = slog.New(slog.NewTextHandler(c.logs[cfg.Announce], nil))
	})
	return c
}

// restartAll restarts the nodes one at a time with a program of the given feature level.
func (c *heldCluster) restartAll(supported int) {
	c.t.Helper()
	c.supported = supported
	for _, d := range c.nodes {
		c.kill(d.i)
		c.restart(d.i)
		c.until("the node is back", 10*time.Second, c.settled)
	}
}

// requireLevels lets some time pass, and checks the level in use and the held level of every node.
func (c *heldCluster) requireLevels(inUse, held int) {
	c.t.Helper()
	c.run(2 * time.Second)
	for _, d := range c.nodes {
		c.until("the node serves", time.Second, d.n.MayServe)
		if s := d.n.Status(); s.Level != inUse || s.HeldLevel != held {
			c.t.Fatalf("node %d uses level %d and holds %d, want %d and %d", d.i, s.Level, s.HeldLevel, inUse, held)
		}
	}
}

// requireLogged checks how often each node has logged a text.
func (c *heldCluster) requireLogged(text string, times ...int) {
	c.t.Helper()
	var got []int
	for _, d := range c.nodes {
		got = append(got, strings.Count(c.logs[d.addr].String(), text))
	}
	if !slices.Equal(got, times) {
		c.t.Errorf("the nodes have logged %q %v times, want %v", text, got, times)
	}
}

func TestHeldLevelPermitsARollbackAndRisesWithoutARestart(t *testing.T) {
	c := newHeldCluster(t, 3, 8, 8)
	c.restartAll(9)
	c.join(c.addNode().i, 1)
	c.requireLevels(8, 8)
	c.restartAll(8)
	c.requireLevels(8, 0)
	c.restartAll(9)
	c.requireLogged("has risen", 0, 0, 0, 0)

	c.limit = 0
	c.requireLevels(9, 0)
	c.restartAll(9)
	c.join(c.addNode().i, 1)
	c.requireLevels(9, 0)
	c.requireLogged("has risen", 1, 1, 1, 1, 0)
	c.requireLogged("from=8 to=9", 1, 1, 1, 1, 0)
	c.requireLogged("is ignored", 0, 0, 0, 0, 0)
}

func TestNewClusterBeginsAtTheHeldLevel(t *testing.T) {
	c := newHeldCluster(t, 3, 9, 8)
	c.requireLevels(8, 8)
	c.requireLogged("has risen", 0, 0, 0)
}

func TestRestoredClusterLogsNoRiseToItsFirstLevel(t *testing.T) {
	c := newHeldCluster(t, 1, 9, 8)
	d := c.node(1)
	c.kill(1)
	d.fs = wipedDisk()
	if err := Restore(d.stoppedConfig(), func(r *Replay) error { return nil }); err != nil {
		t.Fatal(err)
	}
	c.restart(1)
	c.requireLevels(8, 8)
	c.requireLogged("has risen", 0)
}

// The rise follows the replay of the log within one turn of a single node.
func TestSingleNodeLogsTheRiseOfItsLevel(t *testing.T) {
	c := newHeldCluster(t, 1, 8, 0)
	c.restartAll(9)
	c.requireLevels(9, 0)
	c.requireLogged("from=8 to=9", 1)
}

func TestLimitBelowTheLevelOfTheClusterIsIgnored(t *testing.T) {
	c := newHeldCluster(t, 3, 9, 0)
	c.limit = 8
	c.join(c.addNode().i, 1)
	c.requireLevels(9, 0)
	c.requireLogged("feature-level-max is ignored", 1, 1, 1, 1)
	c.restartAll(9)
	c.requireLevels(9, 0)
}
