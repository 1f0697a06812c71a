package cluster

import (
	"strings"
	"testing"
	"time"
)

// archivingCluster is a test cluster with simulated log archiving. The test decides when the archive is up to date.
type archivingCluster struct{ *testCluster }

const (
	retainedEntryBytes = 4 << 10
	retainedDataCount  = 100 // the number of entries that make up the initial data
)

// newArchivingCluster returns a cluster whose data is archived, and far exceeds Config.SnapshotBytes.
func newArchivingCluster(t *testing.T, nodes int) archivingCluster {
	c := archivingCluster{newTestCluster(t, 304, nodes, func(cfg *Config) {
		cfg.TailEntries = 1
		cfg.SnapshotBytes = retainedEntryBytes
	})}
	c.write(retainedDataCount)
	c.runSeconds(5, true)
	c.snapshotAll()
	return c
}

func (c archivingCluster) write(entries int) {
	for range entries {
		o := c.leader().propose(strings.Repeat("x", retainedEntryBytes))
		c.until("applied", time.Second, func() bool { return o.appliedCount == 1 && c.settled() })
	}
}

// overwrite adds entries to the log of a single node, and keeps the size of its data.
func (c archivingCluster) overwrite(entries int) {
	for range entries {
		c.write(1)
		c.node(1).sm.entries = c.node(1).sm.entries[:retainedDataCount]
	}
}

func (c archivingCluster) runSeconds(seconds int, isArchiving bool) {
	for range seconds {
		for _, d := range c.nodes {
			if isArchiving && d == c.leader() {
				d.n.ArchiveTracker().Completed(d.n.proc.now.UnixMs)
			}
			d.n.ArchiveTracker().Update(d.n.proc.now.UnixMs, !isArchiving)
		}
		c.run(time.Second)
	}
}

func (c archivingCluster) snapshotAll() {
	for _, d := range c.nodes {
		done := false
		d.n.Snapshot(1, func(err error) { done = err == nil })
		d.wakeAt = c.net.now
		c.until("a snapshot", time.Second, func() bool { return done })
	}
}

func (c archivingCluster) expectLogSize(when string, entries int64) {
	c.t.Helper()
	if got := c.node(1).n.store.log.Size(1) / retainedEntryBytes; got < entries-5 || got > entries+5 {
		c.t.Errorf("%s, the log has the size of %d entries, want about %d", when, got, entries)
	}
}

func TestEveryNodeKeepsWhatTheArchiveLacks(t *testing.T) {
	c := newArchivingCluster(t, 3)
	g := c.leader().n.groups.all[1]
	archived := g.applied
	expect := func(when string, isKept bool) {
		t.Helper()
		c.write(1)
		c.snapshotAll()
		for _, d := range c.nodes {
			if d.n.groups.all[1].hasEntriesAfter(archived) != isKept {
				t.Errorf("%s, node %d has the entries: %v, want %v", when, d.i, !isKept, isKept)
			}
		}
	}

	c.write(retainedDataCount * 3 / 4)
	g.retention.noteRead(g.applied) // as a backup does, or an archive upload that then fails
	c.runSeconds(3, false)
	expect("during the outage", true)

	c.runSeconds(20, true)
	expect("after the outage", false)
}

func TestFollowerWithASlowClockKeepsWhatTheArchiveLacks(t *testing.T) {
	c := newArchivingCluster(t, 3)
	archived := c.leader().n.groups.all[1].applied
	follower := c.node(c.leader().i%3 + 1).n
	follower.ArchiveTracker().Completed(follower.proc.now.UnixMs + 3000)

	c.write(10)
	c.runSeconds(5, false)
	c.snapshotAll()

	if !follower.groups.all[1].hasEntriesAfter(archived) {
		t.Error("the follower has dropped entries that the archive lacks")
	}
}

func TestLogKeptForAFailedArchiveIsLimitedToTheSizeOfTheData(t *testing.T) {
	c := newArchivingCluster(t, 1)
	c.overwrite(2 * retainedDataCount)
	c.snapshotAll()
	c.expectLogSize("after a snapshot", retainedDataCount)

	c.overwrite(retainedDataCount / 2)
	c.runSeconds(3, false)
	c.expectLogSize("between snapshots", retainedDataCount)

	c.snapshotAll()
	c.kill(1)
	c.restart(1)
	c.runSeconds(3, false)
	c.overwrite(retainedDataCount / 2)
	c.snapshotAll()
	c.expectLogSize("after a restart", retainedDataCount)
}

func TestDeadArchiveLeavesRoomOnASmallDisk(t *testing.T) {
	c := newArchivingCluster(t, 1)
	c.overwrite(retainedDataCount)
	c.snapshotAll()
	d := c.node(1)
	const free = 20 * retainedEntryBytes
	d.fs.SetQuota(d.fs.UsedBytes() + free)

	c.runSeconds(3, false)

	if got, most := d.n.store.log.Size(1), int64(retainedDataCount*retainedEntryBytes*2/3); got > most {
		t.Errorf("the log has %d bytes, want at most %d", got, most)
	}
}

// The log has large entries and many tiny ones. After a restart, the node must not estimate from their average size how
// many entries it can keep for the archive, or it would drop entries that fit into the budget.
func TestRestartKeepsEntriesOfVeryDifferentSizes(t *testing.T) {
	c := newArchivingCluster(t, 1)
	d := c.node(1)
	c.overwrite(retainedDataCount * 3 / 4)
	lastLarge := d.n.groups.all[1].applied
	for range 500 {
		o := d.propose("x")
		c.until("applied", time.Second, func() bool { return o.appliedCount == 1 })
		d.sm.entries = d.sm.entries[:retainedDataCount]
	}
	c.snapshotAll()

	c.kill(1)
	c.restart(1)
	c.runSeconds(3, false)
	c.overwrite(retainedDataCount / 2)
	c.snapshotAll()
	c.runSeconds(3, false)

	if !d.n.groups.all[1].hasEntriesAfter(lastLarge) {
		t.Error("the log has dropped small entries, although they fit into its budget")
	}
	c.expectLogSize("after a restart", retainedDataCount)
}
