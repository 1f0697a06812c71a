package cluster

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestLargeRecordOfTheStartSurvivesARestart(t *testing.T) {
	c := newTestCluster(t, 1, 1, nil)
	saveAndRestart := func(text string, meanwhile func(n *Node)) string {
		n := c.node(1).n
		n.SaveStart(text)
		c.until("the record is saved", time.Second, func() bool { return n.store.start.isSaved.Load() })
		meanwhile(n)
		c.kill(1)
		c.restart(1)
		c.until("settled", 10*time.Second, c.settled)
		return c.node(1).n.LastStart()
	}

	large := "head\n\n" + strings.Repeat("x", 2*noteMax)
	if got := saveAndRestart(large, func(*Node) {}); got != large {
		t.Errorf("the record has %d bytes, want %d", len(got), len(large))
	}

	rollBack := func(n *Node) {
		n.Started, n.HasStartFile = "of version 0.13", false
		if err := n.store.saveIdentity(); err != nil {
			t.Fatal(err)
		}
	}
	if got := saveAndRestart("head\n\nrest", rollBack); got != "of version 0.13" {
		t.Errorf("after a rollback, the record is %q", got)
	}

	loseFile := func(n *Node) {
		if err := n.cfg.FS.Remove(filepath.Join(n.cfg.Dir, startFile)); err != nil {
			t.Fatal(err)
		}
		if err := n.cfg.FS.SyncDir(n.cfg.Dir); err != nil {
			t.Fatal(err)
		}
	}
	if got := saveAndRestart("head\n\nrest", loseFile); got != "head" {
		t.Errorf("without its file, the record is %q", got)
	}
}
