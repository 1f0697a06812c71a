package backup

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The node's clock is in the past, so every snapshot is older than the retention period.
func TestIdleShardIsCopiedOnceAndKeepsItsBase(t *testing.T) {
	d := newTestNode(t, 1, nil)
	a := newTestArchive(t, d, t.TempDir())
	a.keep = time.Hour
	a.thinAt = time.Now().Add(time.Hour) // The test prunes by itself.
	_, written := d.write("SET", "a", "1")
	a.steps()
	a.steps()

	a.to = noSnapshots{a.to}
	a.steps()
	copyAll(t, &copier{node: d, to: a.to, keep: time.Hour})
	if _, err := prune(t.Context(), a.to, d.n.ClusterID, time.Now()); err != nil {
		t.Fatal(err)
	}
	if stored, err := a.to.List(t.Context()); len(stored) != 2 || err != nil {
		t.Errorf("the store has %v, %v, want one snapshot and one marker file", stored, err)
	}
	expectKeys(t, a.to, atTime(written+hourMs), "a")
}

// The node restarts from an old copy of its disk, and gets no write before the next backup. That backup begins with a
// new snapshot, or with one that the node has taken by itself.
func TestWritesThatARestoredDiskHasLostStayRestorable(t *testing.T) {
	for _, takesSnapshot := range []bool{false, true} {
		disk, to := wal.NewMemFS(), dirStore{t.TempDir()}
		d := newNodeOnDisk(t, disk, firstMs)
		d.write("SET", "a", "1")
		old := disk.Clone()
		_, lost := d.write("SET", "b", "1")
		_, last := d.write("SET", "c", "1")
		backUpAt(t, d, to, last)

		d = newNodeOnDisk(t, old, last+hourMs)
		if takesSnapshot {
			d.compact()
		}
		copyAll(t, &copier{node: d, to: to})
		if _, err := prune(t.Context(), to, d.n.ClusterID, time.UnixMilli(lost)); err != nil {
			t.Fatal(err)
		}

		expectKeys(t, to, atTime(lost), "a b")
		expectRefusal(t, to, atTime(last+1), "lacks the entries after")
		expectKeys(t, to, selection{}, "a")
	}
}

// The snapshot is still on its way from the leader of another shard, or the listing lacks it.
func TestPruningKeepsTheLogOfAnUnlistedSnapshot(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	_, written := d.write("SET", "a", "1")
	base := copyAll(t, &copier{node: d, to: to}).snapshots[0]
	short := hookedStore{Store: to, onList: func(all []Stored) []Stored { return without(all, base) }}
	expectNoPruning := func() {
		t.Helper()
		if removed, err := prune(t.Context(), short, d.n.ClusterID, time.UnixMilli(written+1)); removed != 0 || err != nil {
			t.Errorf("%d needed files are removed, %v", removed, err)
		}
	}
	expectNoPruning()

	d.write("SET", "b", "1")
	copyAll(t, &copier{node: d, to: to, keep: time.Hour}) // The new snapshot is too late for the retention period.
	expectNoPruning()
	expectKeys(t, to, atTime(written+1), "a")
}
