package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

func expectVerdict(t *testing.T, from Store, o CheckOptions, want verdict, text string) {
	t.Helper()
	var out strings.Builder
	got, _, err := o.check(t.Context(), from, &out)
	if got != want || err != nil || !strings.Contains(out.String(), text) {
		t.Errorf("%s, %v, want %s with %q:\n%s", got, err, want, text, out.String())
	}
}

// markAt backs up a node, and writes a marker file which says that the backup was complete at the given time.
func markAt(t *testing.T, d *testNode, to Store, at time.Time) *history {
	t.Helper()
	h := copyAll(t, &copier{node: d, to: to})
	spans := h.spans()
	mark := newMark(h.cluster, spans[len(spans)-1].end, at, "fox-1:6379")
	if err := writeMark(t.Context(), to, mark, h.marks); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestCheckDetectsMissingFiles(t *testing.T) {
	d, to := newTestNode(t, 9, nil), dirStore{t.TempDir()}
	if _, _, err := (CheckOptions{}).check(t.Context(), to, &strings.Builder{}); !errors.Is(err, errNoBackup) {
		t.Errorf("an empty directory: %v", err)
	}
	var h *history
	for _, key := range []string{"a", "b", "c"} {
		d.write("SET", key, "1")
		h = markAt(t, d, to, time.Now())
	}
	expectVerdict(t, to, CheckOptions{}, good, "3 keys at the end")
	expectVerdict(t, to, CheckOptions{}, good, "copied from fox-1:6379")
	for _, f := range append(h.logs, h.snapshots...) { // The check must notice the absence of any file, even the last.
		name, aside := filepath.Join(to.dir, f.Name), filepath.Join(t.TempDir(), "aside")
		if err := os.Rename(name, aside); err != nil {
			t.Fatal(err)
		}
		expectVerdict(t, to, CheckOptions{}, incomplete, "be restored")
		if said, err := restoreTo(t, to, selection{}, t.TempDir()); err == nil {
			t.Errorf("without %s, the restore succeeds: %s", f.Name, said)
		}
		said, err := restoreTo(t, to, selection{allowsPartial: true}, t.TempDir())
		if f.isLog() && (err != nil || !strings.Contains(said, "ARE MISSING")) {
			t.Errorf("without %s, --allow-partial says %q, %v", f.Name, said, err)
		}
		if err := os.Rename(aside, name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(filepath.Join(to.dir, h.logs[0].Name), h.logs[0].Size-1); err != nil {
		t.Fatal(err)
	}
	expectVerdict(t, to, CheckOptions{}, damaged, "DAMAGED "+h.logs[0].Name)
}

// The age of a backup counts from the time when it was taken, and not from the last write that it contains.
func TestMaxAgeUsesLastBackupTime(t *testing.T) {
	d, to, o := newTestNode(t, 9, nil), dirStore{t.TempDir()}, CheckOptions{MaxAge: 26 * time.Hour}
	d.now.UnixMs = time.Now().Add(-10 * day).UnixMilli()
	d.write("SET", "a", "1")
	// Write no marker file, like an older version, so that only the time of the last write is known.
	copyAll(t, &copier{node: withoutBase{d}, to: to})
	expectVerdict(t, to, o, tooOld, "9d23h ago")
	markAt(t, d, to, time.Now().Add(-27*time.Hour))
	expectVerdict(t, to, o, tooOld, "27h0m")
	expectVerdict(t, to, CheckOptions{}, good, "")
	markAt(t, d, to, time.Now().Add(-25*time.Hour))
	expectVerdict(t, to, o, good, "")
	if stored, err := to.List(t.Context()); len(stored) != 2 || err != nil {
		t.Errorf("%v, %v, want a snapshot and one mark", stored, err)
	}
}

// The backup reaches its maximum age while the check reads the files.
func TestMaxAgeDoesNotCountTheCheckItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, to := newTestNodeAt(t, 1, time.Now().Add(-day).UnixMilli(), nil), newMemoryStore()
		d.write("SET", "a", "1")
		markAt(t, d, to, time.Now().Add(-59*time.Minute))
		slow := hookedStore{Store: to, onOpen: func(string) error { time.Sleep(time.Hour); return nil }}
		expectVerdict(t, slow, CheckOptions{MaxAge: time.Hour}, good, "1 keys")
		expectVerdict(t, to, CheckOptions{MaxAge: time.Hour}, tooOld, "ago")
	})
}

func TestShardWithoutASnapshotCountsOnlyIfItIsNeeded(t *testing.T) {
	type batch = engine.BatchWriter
	s, to := newTwoShards(t), newMemoryStore()
	backUpLogs := func() {
		markAt(t, s.shards[0], to, time.Now())
		to.remove(copyAll(t, &copier{node: s.shards[1], to: to}).snapshots...)
	}
	s.step(0, func(b *batch, _ uint64) { setIn(b, 3, "a") })
	s.step(1, func(b *batch, _ uint64) { b.Receive(1, 3) })
	backUpLogs()
	expectVerdict(t, to, CheckOptions{}, good, "no snapshot has arrived")

	s.step(0, func(b *batch, _ uint64) { b.Leave(1, 3) })
	backUpLogs()
	expectVerdict(t, to, CheckOptions{}, incomplete, "no snapshot has arrived")
}
