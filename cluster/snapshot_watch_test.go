package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestRunningNodeReplacesDamagedSnapshots(t *testing.T) {
	c := newTestCluster(t, 965, 1, nil)
	d := c.node(1)
	c.commit("precious")
	d.deleteFile(d.takeSnapshot(0))
	d.truncateFile(d.takeSnapshot(1), 80)

	c.run(snapshotCheckPause + 3*idleWakePeriod)
	c.losePower(1)
	c.restart(1)
	c.requireEntries("precious")
}

func TestRequestedSnapshotReplacesADeletedFile(t *testing.T) {
	c := newTestCluster(t, 966, 1, nil)
	d := c.node(1)
	c.commit("precious")
	d.deleteFile(d.takeSnapshot(1))

	d.takeSnapshot(1)
	c.losePower(1)
	c.restart(1)
	c.requireEntries("precious")
}

func TestLeaderReplacesASnapshotThatAPeerRejects(t *testing.T) {
	c := newTestCluster(t, 967, 3, func(cfg *Config) { cfg.TailEntries = 1 })
	l := c.leader()
	behind := c.node(1 + l.i%3)
	c.kill(behind.i)
	c.run(time.Minute) // Wait, because the leader keeps entries for a follower that has just left.
	entries := []string{strings.Repeat("x", 1000), "second", "third"}
	for _, data := range entries {
		c.commit(data)
	}
	if err := l.fs.Corrupt(l.takeSnapshot(1), 500, 1); err != nil {
		t.Fatal(err)
	}

	c.restart(behind.i)
	c.requireEntries(entries...)
	if dir := l.inspect(); dir.Damaged() {
		t.Errorf("the leader keeps its corrupted file:\n%s", dir)
	}
}
