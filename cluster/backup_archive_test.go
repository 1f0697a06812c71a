package cluster

import (
	"testing"
	"time"
)

func TestArchiveLagSurvivesElectionsAndRestarts(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	nowMs := int64(1_000_000)
	pass := func(seconds int, each func()) {
		for range seconds {
			nowMs += 1000
			each()
			for _, d := range c.nodes {
				d.n.ArchiveTracker().Update(nowMs, false)
			}
			c.run(time.Second)
		}
	}
	expect := func(when string, least, most time.Duration, saved bool) {
		t.Helper()
		for _, d := range c.nodes {
			lag := d.n.ArchiveTracker().Lag(nowMs)
			if lag < least || lag > most || (d.n.identity.Archive != ArchiveProgress{}) != saved {
				t.Errorf("%s: node %d has a lag of %v, and has saved %+v", when, d.i, lag, d.n.identity.Archive)
			}
		}
	}
	restartAll := func() {
		for i := range c.nodes {
			c.kill(i + 1)
			c.restart(i + 1)
		}
	}
	pass(7, func() {})
	restartAll()
	pass(1, func() {})
	expect("before the first snapshot", 7*time.Second, 7*time.Second, true)

	pass(3, func() { c.node(1).n.ArchiveTracker().Completed(nowMs) })
	expect("while node 1 archives", 0, 2*time.Second, false)

	pass(8, func() {})
	expect("while the archive fails", 8*time.Second, 8*time.Second, true)
	restartAll()
	pass(1, func() {})
	expect("after a restart", 9*time.Second, 9*time.Second, true)

	c.node(3).n.ArchiveTracker().Completed(nowMs + time.Hour.Milliseconds())
	c.run(2 * time.Second)
	pass(1, func() {})
	expect("with a wrong clock", 10*time.Second, 10*time.Second, true)

	pass(3, func() { c.node(2).n.ArchiveTracker().Completed(nowMs) })
	expect("while node 2 archives", 0, 2*time.Second, false)
}

// reportBackup tells the node that a backup, which began just now, is complete. It returns the time of the backup.
func (d *testNode) reportBackup() (unixMs int64) {
	unixMs = time.Hour.Milliseconds() + d.c.net.now.Milliseconds()
	d.n.ArchiveTracker().BackedUp(unixMs, unixMs)
	d.needsTurn = true
	return unixMs
}

func TestFrequentBackupsShareOneFsync(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	for _, d := range c.nodes {
		d.wallClockError = time.Hour
	}
	c.run(5 * time.Second)
	syncsBefore := map[*testNode]int64{}
	for _, d := range c.nodes {
		syncsBefore[d] = d.fs.Syncs()
	}

	var lastMs int64
	for range 20 {
		lastMs = c.node(2).reportBackup()
		c.run(250 * time.Millisecond)
	}
	c.run(2 * time.Second)
	for _, d := range c.nodes {
		if syncs := d.fs.Syncs() - syncsBefore[d]; syncs != 1 || d.n.BackupMs != lastMs {
			t.Errorf("node %d has the time %d after %d fsyncs, want %d after 1", d.i, d.n.BackupMs, syncs, lastMs)
		}
	}
}

func TestSingleNodeSavesThePostponedTimeOfABackup(t *testing.T) {
	for name, beforePowerLoss := range map[string]func(d *testNode){
		"an idle period": func(d *testNode) { d.c.run(backupSaveDelayMax + time.Second) },
		"a shutdown": func(d *testNode) {
			if err := d.n.Close(); err != nil {
				t.Fatal(err)
			}
		},
	} {
		c := newTestCluster(t, 1, 1, nil)
		d := c.node(1)
		d.reportBackup()
		c.run(time.Second)
		want := d.reportBackup()
		beforePowerLoss(d)
		c.losePower(1)
		c.restart(1)
		if d.n.BackupMs != want {
			t.Errorf("after %s, the time of the last backup is %d, want %d", name, d.n.BackupMs, want)
		}
	}
}
