package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"

	"github.com/laurocaetano/foxtail/engine"
)

func isLogName(s Stored) bool { return strings.HasPrefix(s.Name, logPrefix) }

// A bucket lists the log files first. While it lists the others, the archive merges the listed files, and writes a
// newer marker file.
func TestRunningArchiveIsGoodAlthoughItsListingIsSlow(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	a := newArchiveIn(t, d, to)
	a.count(d, 3)

	listings := 0
	slow := hookedStore{Store: to, onList: func(early []Stored) []Stored {
		listings++
		if listings > 3 {
			t.Fatal("the check follows the archive without end")
		}
		a.count(d, mergeParts)
		logs := slices.DeleteFunc(early, func(s Stored) bool { return !isLogName(s) })
		return append(logs, slices.DeleteFunc(to.list(), isLogName)...)
	}}
	expectVerdict(t, slow, CheckOptions{}, good, "1 keys")
}

func TestOnlyAGapThatTwoListingsShowIsALoss(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	newArchiveIn(t, d, to).count(d, 5)
	logs := to.history().logs
	hiding := func(gaps ...int) Store {
		return hookedStore{Store: to, onList: func(all []Stored) []Stored {
			if len(gaps) > 0 {
				all = without(all, logs[gaps[0]])
				gaps = gaps[1:]
			}
			return all
		}}
	}
	expectVerdict(t, hiding(1, 2, 3, 4, 1), CheckOptions{}, good, "1 keys")
	expectVerdict(t, hiding(1, 1), CheckOptions{}, incomplete, "a file is lost")
	expectVerdict(t, hiding(slices.Repeat([]int{1, 2}, listingsMax)...), CheckOptions{}, incomplete, "a file is lost")
}

// Only the second listing has the snapshot and the marker file, which proves the end of the backup, or a loss.
func TestMarkersCountIfOnlyTheSecondListingHasThem(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	d.write("SET", "a", "1")
	copyAll(t, &copier{node: d, to: to})
	_, written := d.write("SET", "b", "1")
	h := markAt(t, d, to, time.UnixMilli(written+hourMs))
	listings := 0
	late := hookedStore{Store: to, onList: func(all []Stored) []Stored {
		listings++
		return slices.DeleteFunc(all, func(s Stored) bool { return listings == 1 && !isLogName(s) })
	}}
	expectKeys(t, late, atTime(written+hourMs), "a b")

	to.remove(h.newest)
	listings = 0
	expectVerdict(t, late, CheckOptions{}, incomplete, "a file is lost")
}

// slowBucket is a store that lists as MinIO does: it reads all names, and then omits the files that were deleted
// meanwhile.
type slowBucket struct {
	dirStore
	duringList func()
}

func (s *slowBucket) List(ctx context.Context) ([]Stored, error) {
	before, beforeErr := s.dirStore.List(ctx)
	s.duringList()
	after, afterErr := s.dirStore.List(ctx)
	isDeleted := func(f Stored) bool { return !slices.Contains(after, f) }
	return slices.DeleteFunc(before, isDeleted), errors.Join(beforeErr, afterErr)
}

func (s *slowBucket) Relist(ctx context.Context, prefix string) ([]Stored, error) {
	all, err := s.dirStore.List(ctx)
	return slices.DeleteFunc(all, func(f Stored) bool { return !strings.HasPrefix(f.Name, prefix) }), err
}

// The newest log files are merged during the listing, and the marker file is too old to reveal their absence.
func TestRestoreHasTheWritesThatAMergeHidesFromTheListing(t *testing.T) {
	for _, c := range []struct {
		name        string
		keys        []testKey
		hasSnapshot bool // a snapshot lies between the merged files
		isLayered   bool // the restore has --from too
	}{
		{name: "plain"},
		{name: "encrypted", keys: []testKey{newTestKey(t)}},
		{name: "snapshot", hasSnapshot: true},
		{name: "layered", keys: []testKey{newTestKey(t)}, isLayered: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, place := newTestNode(t, 1, nil), withKeys(t, t.TempDir(), c.keys...)
			a := newArchiveIn(t, d, writerOf(t, place))
			a.count(d, 2)
			a.parts = nil
			a.nextMarkAt = time.Now().Add(markPause - time.Second)
			d.write("SET", "first", "1")
			a.steps()
			if c.hasSnapshot {
				a.renewSnapshot()
			}
			d.write("SET", "second", "1")
			a.steps()

			bucket := readerOf(t, place, io.Discard)
			bucket.raw = &slowBucket{dirStore{place.Name}, sync.OnceFunc(func() {
				if _, err := a.combine(t.Context(), a.parts); err != nil {
					t.Fatal(err)
				}
			})}
			var from Store = bucket
			if c.isLayered {
				from = &layeredStore{dirStore: dirStore{t.TempDir()}, backup: bucket}
			}
			expectKeys(t, from, selection{}, "first n second")
		})
	}
}

// overtakenBucket is a slowBucket whose first listings are each overtaken by a merge. Such a listing has passed the
// first file of the merge before the deletion, and so omits only the later files and the merged file.
type overtakenBucket struct {
	slowBucket
	archive *testArchive
	merges  int // the number of listings that a merge has yet to overtake
}

func (s *overtakenBucket) List(ctx context.Context) ([]Stored, error) {
	var passed []Stored
	s.duringList = func() {
		if s.merges > 0 {
			s.merges--
			passed = append(passed, s.archive.mergeLastTwo())
		}
	}
	remaining, err := s.slowBucket.List(ctx)
	return append(remaining, passed...), err
}

// mergeLastTwo merges the last two log files, and returns the first of them.
func (a *testArchive) mergeLastTwo() Stored {
	a.t.Helper()
	from := len(a.parts) - 2
	first := a.parts[from]
	merged, err := a.combine(a.t.Context(), a.parts[from:])
	if err != nil {
		a.t.Fatal(err)
	}
	a.parts = append(a.parts[:from], merged)
	return Stored{first.name(), int64(logHeader + first.plainBytes)}
}

// The listing ends with a file that is being merged, and the marker file is too old to reveal the later files.
func TestRestoreHasTheWritesOfAMergeThatIsListedHalfway(t *testing.T) {
	for _, c := range []struct {
		name          string
		snapshotAfter string // the last key of the newest snapshot
		mergedBefore  int    // the merges before the first listing
		mergedDuring  int    // the listings that a merge overtakes
	}{
		{name: "snapshot before the last listed file", snapshotAfter: "a", mergedDuring: 1},
		{name: "snapshot at the last listed file", snapshotAfter: "b", mergedDuring: 1},
		{name: "snapshot after the last listed file", snapshotAfter: "b", mergedBefore: 1, mergedDuring: 1},
		{name: "two merge levels", snapshotAfter: "b", mergedDuring: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
			a := newArchiveIn(t, d, to)
			a.count(d, 2)
			for _, key := range []string{"a", "b", "c"} {
				a.nextMarkAt = time.Now().Add(markPause - time.Second)
				d.write("SET", key, "1")
				a.steps()
				if key == c.snapshotAfter {
					a.renewSnapshot()
				}
			}

			for range c.mergedBefore {
				a.mergeLastTwo()
			}
			from := &overtakenBucket{dirStore: to, archive: a, merges: c.mergedDuring}
			expectKeys(t, from, selection{}, "a b c n")
		})
	}
}

// Each listing of a busy archive ends with a file that is merged before the listing returns.
func TestBusyArchiveIsListedAgainOnlyIfItsSnapshotIsLast(t *testing.T) {
	for isSnapshotLast, want := range map[bool]int{false: 1, true: 2} {
		d, to := newTestNode(t, 1, nil), newMemoryStore()
		a := newArchiveIn(t, d, to)
		a.count(d, 3)
		if isSnapshotLast {
			a.renewSnapshot()
		}

		listings := 0
		busy := hookedStore{Store: to, onList: func(early []Stored) []Stored {
			listings++
			a.count(d, mergeParts)
			return early
		}}
		if _, err := listSettled(t.Context(), busy); err != nil || listings != want {
			t.Errorf("the snapshot is last: %v; got %d listings, %v; want %d", isSnapshotLast, listings, err, want)
		}
	}
}

// probedStore is a store whose probes all have the same result.
type probedStore struct {
	Store
	probeErr error
}

func (s probedStore) Probe(context.Context, string) error { return s.probeErr }

func TestUnreadableLogFileBeforeTheSnapshotCostsOneListing(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	a := newArchiveIn(t, d, to)
	a.count(d, 2)
	a.renewSnapshot()

	for probeErr, want := range map[error]int{nil: 1, fs.ErrNotExist: 2, fs.ErrPermission: 2} {
		listings := 0
		counting := hookedStore{Store: to, onList: func(all []Stored) []Stored {
			listings++
			return all
		}}
		if _, err := listSettled(t.Context(), probedStore{counting, probeErr}); err != nil || listings != want {
			t.Errorf("the probe ends with %v; got %d listings, %v; want %d", probeErr, listings, err, want)
		}
	}
}

func TestLayeredStoreProbesTheBackupBelowIt(t *testing.T) {
	for _, want := range []error{nil, fs.ErrNotExist, fs.ErrPermission} {
		layers := &layeredStore{dirStore: dirStore{t.TempDir()}, backup: probedStore{probeErr: want}}
		if err := layers.Probe(t.Context(), "log"); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestLayeredStoreListsNoHiddenShardAgain(t *testing.T) {
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	newArchiveIn(t, d, to).count(d, 2)
	stored, err := to.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	hidden := map[string]bool{histories(stored)[0].cluster: true}
	layers := &layeredStore{dirStore: dirStore{t.TempDir()}, backup: &slowBucket{dirStore: to}, hidden: hidden}
	if found, err := layers.Relist(t.Context(), logPrefix); len(found) > 0 || err != nil {
		t.Errorf("got %v, %v; want no file", found, err)
	}
}

func TestFilesThatAreListedAgainCountOnce(t *testing.T) {
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	newArchiveIn(t, d, to).count(d, 2)
	list, err := listSettled(t.Context(), &slowBucket{to, func() {}})
	if err != nil || len(list) != 1 || len(list[0].marks) != 1 {
		t.Errorf("got %+v, %v; want one shard with one marker file", list, err)
	}
}

func TestMarkersThatAnObjectLockKeepsAreListedOnce(t *testing.T) {
	snapshot := file{cluster: "c", last: wal.End{Index: 1, Term: 1}}
	isOfMarks := func(prefix string) bool { return strings.HasPrefix(prefix, markPrefix) }
	for marks, isListedAgain := range map[int]bool{0: true, 2: true, 8640: false} {
		stored := []Stored{{Name: snapshot.name()}}
		for i := range marks {
			mark := newMark("c", snapshot.last, time.UnixMilli(0).Add(time.Duration(i)*markPause), "fox1:6379")
			stored = append(stored, Stored{Name: mark.name()})
		}
		if got := histories(stored)[0].endPrefixes(); slices.ContainsFunc(got, isOfMarks) != isListedAgain {
			t.Errorf("with %d marker files, these prefixes are listed again: %q", marks, got)
		}
	}
}

// The first planned file is merged, and the next listing ends before the last planned file.
func TestRestoreKeepsItsPlannedEndAfterAnotherListing(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		d, to := newTestNode(t, 1, nil), newMemoryStore()
		a := newArchiveIn(t, d, to)
		a.count(d, 2)
		d.write("SET", "last", "1")
		a.steps()

		last, listings := to.history().newest, 0
		changing := hookedStore{Store: to, onList: func(all []Stored) []Stored {
			listings++
			if listings > 1 {
				return without(all, last)
			}
			if _, err := a.combine(t.Context(), a.parts[:2]); err != nil {
				t.Fatal(err)
			}
			if isLost {
				to.remove(last)
			}
			return all
		}}
		if isLost {
			expectRefusal(t, changing, selection{}, last.Name)
		} else {
			expectKeys(t, changing, selection{}, "last n")
		}
	}
}

// After the listing, a database leaves its shard, and the archive merges the listed files with those of the departure.
func TestRunningArchiveIsGoodAlthoughAMergedFileHasALaterMove(t *testing.T) {
	type batch = engine.BatchWriter
	s, to := newTwoShards(t), newMemoryStore()
	a := newArchiveIn(t, s.shards[0], to)
	a.count(s.shards[0], 1)
	s.step(0, func(b *batch, _ uint64) { setIn(b, 3, "moving") })
	a.steps()
	s.step(1, func(b *batch, _ uint64) { b.Receive(1, 3) })
	copyAll(t, &copier{node: s.shards[1], to: to})

	moveAndMerge := sync.OnceFunc(func() {
		s.step(0, func(b *batch, _ uint64) { b.Leave(1, 3) })
		s.step(0, func(b *batch, _ uint64) { b.Forget(1, 3) })
		a.steps()
		if _, err := a.combine(t.Context(), a.parts); err != nil {
			t.Fatal(err)
		}
	})
	changing := hookedStore{Store: to, onList: func(all []Stored) []Stored {
		moveAndMerge()
		return all
	}}
	expectVerdict(t, changing, CheckOptions{}, good, "2 keys at the end")
}

func TestBackupReplacesAListedFileThatIsLost(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	d.write("SET", "a", "1")
	lost := copyAll(t, &copier{node: d, to: to}).logs[0].Name
	store := hookedStore{Store: to, onOpen: func(name string) error {
		if name == lost {
			return fs.ErrNotExist
		}
		return nil
	}}
	d.write("SET", "b", "1")
	c := &copier{node: d, to: store}
	if err := c.verifyEarlierFiles(t.Context(), copyAll(t, c)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the backup succeeds: %v", err)
	}
	expectKeys(t, store, selection{}, "a b")
}

func TestBackupFailsIfTheStoreDoesNotListIt(t *testing.T) {
	d := newTestNode(t, 1, nil)
	d.write("SET", "a", "1")
	c := &copier{node: d, to: hookedStore{Store: newMemoryStore(), onList: func([]Stored) []Stored { return nil }}}
	if _, err := c.run(t.Context()); err == nil || !strings.Contains(err.Error(), "does not list") {
		t.Errorf("the backup ends with %v", err)
	}
}
