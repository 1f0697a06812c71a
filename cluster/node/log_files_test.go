package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

func updateWithEntry(index uint64) []wal.Update {
	return []wal.Update{{Group: 1, Entries: []*pb.Entry{{Index: &index, Term: new(uint64(1)),
		Data: make([]byte, 4000)}}}}
}

func TestUnlinkedLogFilesAreDetected(t *testing.T) {
	for name, c := range map[string]struct {
		do, undo func(dir string) error
		want     string
	}{
		"removed": {os.RemoveAll, nil, "was removed or renamed"},
		"renamed": {func(dir string) error { return os.Rename(dir, dir+"-old") },
			func(dir string) error { return os.Rename(dir+"-old", dir) }, "was removed or renamed"},
		"emptied": {func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)) }, nil,
			"is not in"},
		"replaced": {replaceByCopy, func(dir string) error {
			return errors.Join(os.RemoveAll(dir),
				os.Rename(dir+"-old", dir))
		}, "was replaced by another one"},
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := &timedFS{FS: wal.OS}, filepath.Join(t.TempDir(), "data")
			log, _, err := wal.Open(disk, dir,
				wal.Options{SegmentBytes: 32 << 10, ExtendBytes: 4 << 10, ReserveBytes: 4 << 10})
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			next := uint64(1)
			for ; next <= 20; next++ { // Write enough entries for several segment files.
				if err := errors.Join(log.Append(updateWithEntry(next)), log.Sync()); err != nil {
					t.Fatal(err)
				}
			}
			if trouble := disk.logFileWatch.findProblem(); trouble != "" {
				t.Fatalf("all is well, and it says: %s", trouble)
			}
			if err := c.do(dir); err != nil {
				t.Fatal(err)
			}
			for begin := time.Now(); !strings.Contains(disk.Trouble(), c.want); time.Sleep(time.Millisecond) {
				if time.Since(begin) > 30*time.Second {
					t.Fatalf("it says %q", disk.Trouble())
				}
			}
			if c.undo == nil {
				return
			}
			if err := c.undo(dir); err != nil {
				t.Fatal(err)
			}
			if trouble := disk.logFileWatch.findProblem(); trouble != "" {
				t.Errorf("the files are back, and it says: %s", trouble)
			}
		})
	}
}

// replaceByCopy replaces a directory with a copy of itself, as a restore from a file-level backup does.
func replaceByCopy(dir string) error {
	return errors.Join(os.Rename(dir, dir+"-old"), os.CopyFS(dir, os.DirFS(dir+"-old")))
}

// A log whose directory was deleted accepts entries until it needs a new file, and then reports a full disk. The error
// must not be fatal, because the process may have the only copy of the data.
func TestLogOutlivesItsDirectory(t *testing.T) {
	disk, dir := &timedFS{FS: wal.OS}, filepath.Join(t.TempDir(), "data")
	log, _, err := wal.Open(disk, dir, wal.Options{SegmentBytes: 32 << 10, ExtendBytes: 4 << 10, ReserveBytes: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	next := uint64(1)
	for ; next <= 20; next++ {
		if err := errors.Join(log.Append(updateWithEntry(next)), log.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for err = nil; err == nil && next < 100; next++ {
		err = log.Append(updateWithEntry(next))
	}
	if !errors.Is(err, wal.ErrNoSpace) {
		t.Fatalf("after %d entries: %v, want a full disk", next, err)
	}
	if err := errors.Join(log.Append([]wal.Update{{Group: 1, Remove: true}}), log.Sync()); err != nil ||
		log.Stats().Segments != 1 {
		t.Errorf("the log can't remove its old files, and has %d: %v", log.Stats().Segments, err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(log.Append(updateWithEntry(1)), log.Sync()); err != nil {
		t.Errorf("there is a directory again: %v", err)
	}
}
