package backup

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

func atTime(unixMs int64) selection { return selection{at: pointInTime{unixMs: unixMs}} }

// backUpAt copies a node as foxtail backup does when it starts at a time.
func backUpAt(t *testing.T, d *testNode, to Store, unixMs int64) {
	t.Helper()
	s := shardCopy{node: &remote{}, history: copyAll(t, &copier{node: d, to: to}), whole: time.UnixMilli(unixMs)}
	if err := s.finish(t.Context(), to, false, io.Discard); err != nil {
		t.Fatal(err)
	}
}

func TestRestoreAfterTheEndOfTheBackupIsRefused(t *testing.T) {
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	_, written := d.write("SET", "night", "1")
	copyAll(t, &copier{node: d, to: to}) // Write no marker file, like versions before 0.4.
	expectKeys(t, to, atTime(written), "night")
	expectRefusal(t, to, atTime(written+1), "does not record when it was taken")

	backedUp := written + time.Hour.Milliseconds()
	backUpAt(t, d, to, backedUp) // The cluster was idle for an hour.
	expectKeys(t, to, atTime(backedUp), "night")
	expectRefusal(t, to, atTime(backedUp+1), "to "+showTime(backedUp))
	expectVerdict(t, to, CheckOptions{}, good, "to "+showTime(backedUp))
}

func TestIdleTimeBeforeAGapStaysCovered(t *testing.T) {
	d, to := newTestNode(t, 2, func(cfg *cluster.Config) { cfg.TailEntries = 1 }), dirStore{t.TempDir()}
	_, written := d.write("SET", "a", "1")
	backUpAt(t, d, to, written+500)
	d.write("SET", "b", "1")
	_, last := d.write("SET", "c", "1")
	d.compact()
	backUpAt(t, d, to, last+500)
	expectKeys(t, to, atTime(written+500), "a")
	expectRefusal(t, to, atTime(written+501), "lacks the entries")
	if _, err := prune(t.Context(), to, d.n.ClusterID, time.UnixMilli(last)); err != nil {
		t.Fatal(err)
	}
	if stored, err := to.List(t.Context()); len(stored) != 2 || err != nil {
		t.Errorf("after the retention period, the store has %v, %v, want one snapshot and one mark", stored, err)
	}
}

func TestEveryShardWithDatabasesMustCoverTheTime(t *testing.T) {
	type batch = engine.BatchWriter
	s, to := newTwoShards(t), dirStore{t.TempDir()}
	first, second := s.shards[0], s.shards[1]
	s.step(0, func(b *batch, _ uint64) { setIn(b, 0, "a") })
	now := first.now.UnixMs
	backUpAt(t, second, to, now)
	backUpAt(t, first, to, now+500)
	// The backup of shard 2 ends earlier, but that shard owns no database and may have been removed.
	expectKeys(t, to, atTime(now+500), "a")

	s.step(1, func(b *batch, _ uint64) { b.Receive(1, 3) })
	s.step(1, func(b *batch, began uint64) { b.BeginCopy(began) })
	s.step(1, func(b *batch, began uint64) { b.EndCopy(began, 1, 10, "id") })
	s.step(1, func(b *batch, _ uint64) { b.MustArrive(1, 3) })
	s.step(0, func(b *batch, _ uint64) { b.Leave(1, 3) })
	s.step(1, func(b *batch, began uint64) { b.Arrive(began, 10, 0) })
	now = second.now.UnixMs
	backUpAt(t, first, to, now+500)
	expectRefusal(t, to, atTime(now), "shard 2: the backup ends before") // Shard 2 now owns database 3.
	backUpAt(t, second, to, now+100)
	expectKeys(t, to, atTime(now+100), "a")
	expectRefusal(t, to, atTime(now+101), "shard 2: the backup ends before")
}

func TestRestoreAfterTheEndOfAStoppedNodeIsRefused(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	d := newTestNode(t, 1, func(cfg *cluster.Config) { cfg.FS, cfg.Dir = wal.OS, dir })
	_, written := d.write("SET", "a", "1")
	if err := d.n.Close(); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[int64]string{written: "1 keys", written + 1: "to " + showTime(written)} {
		p, err := atTime(at).planOf(t.Context(), Location{Name: dir}, nil)
		if err != nil {
			t.Fatal(err)
		}
		said, err := p.restore(t.Context(), t.TempDir())
		if err != nil {
			said = err.Error()
		}
		if !strings.Contains(said, want) || (err == nil) != (at == written) {
			t.Errorf("restore at %s: %q, %v, want %q", showTime(at), said, err, want)
		}
	}
}

// The node restarts from an old copy of its disk, and uses the indexes of the lost writes again.
func TestEntryOfTwoPeriodsIsRefused(t *testing.T) {
	disk, to := wal.NewMemFS(), newMemoryStore()
	d := newNodeOnDisk(t, disk, firstMs)
	early, _ := d.write("SET", "a", "1")
	old := disk.Clone()
	for range 8 {
		d.write("INCR", "lost")
	}
	copyAll(t, &copier{node: d, to: to})

	d = newNodeOnDisk(t, old, firstMs+hourMs)
	repeated, written := d.write("SET", "b", "1")
	copyAll(t, &copier{node: d, to: to})
	for range 8 {
		d.write("INCR", "c")
	}
	copyAll(t, &copier{node: d, to: to})

	expectRefusal(t, to, selection{at: pointInTime{index: repeated}}, "more than once")
	expectKeys(t, to, atTime(written), "a b")
	expectKeys(t, to, selection{at: pointInTime{index: early}}, "a")
	expectKeys(t, to, selection{at: pointInTime{index: d.applied()}}, "a b c")
}
