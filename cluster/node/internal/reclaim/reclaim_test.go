package reclaim

import (
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const fileBytes = 3*stepBytes + 1

// testDisk is the real file system, except for its free space and the result of syncing a directory.
type testDisk struct {
	wal.FS
	free    func() int64 // returns the free bytes; called before each step of shrinking a file
	syncErr error
}

func (d *testDisk) FreeBytes(string) (int64, error) { return d.free(), nil }
func (d *testDisk) SyncDir(string) error            { return d.syncErr }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withLargeFile returns a file system with enough free space, and the name of a file that is freed in four steps.
func withLargeFile(t *testing.T) (fs *FS, disk *testDisk, name string) {
	name = wal.SnapFile(t.TempDir(), 1, 1, 1)
	must(t, os.WriteFile(name, nil, 0o600))
	must(t, os.Truncate(name, fileBytes))

	disk = &testDisk{FS: wal.OS, free: func() int64 { return freeBytesMin }}
	fs = New(disk, new(sync.WaitGroup), slog.New(slog.NewTextHandler(t.Output(), nil)))
	t.Cleanup(fs.workers.Wait)
	return fs, disk, name
}

func TestReaderKeepsItsData(t *testing.T) {
	_, _, name := withLargeFile(t)
	reader, err := os.Open(name)
	must(t, err)
	defer reader.Close()

	must(t, Remove(t.Context(), name))

	_, err = reader.ReadAt(make([]byte, 1), fileBytes-1)
	must(t, err)
}

func TestRemovingALinkKeepsTheDataOfTheFile(t *testing.T) {
	for kind, link := range map[string]func(string, string) error{"hard": os.Link, "symbolic": os.Symlink} {
		fs, _, name := withLargeFile(t)
		must(t, link(name, name+".link"))

		must(t, fs.Remove(name+".link"))
		fs.workers.Wait()

		info, err := os.Stat(name)
		must(t, err)
		if info.Size() != fileBytes {
			t.Errorf("removing a %s link has left %d bytes, want %d", kind, info.Size(), fileBytes)
		}
	}
}

func TestRemoveUnlinksAFileBeforeItFreesTheSpace(t *testing.T) {
	fs, _, name := withLargeFile(t)
	fs.freeing.Lock()
	defer fs.freeing.Unlock()

	must(t, fs.Remove(name))

	if err := fs.Remove(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the second removal returns %v", err)
	}
}

func TestFileIsNotShortenedIfACrashCouldRestoreItsName(t *testing.T) {
	fs, disk, name := withLargeFile(t)
	disk.syncErr = errors.New("the sync has failed")
	disk.free = func() int64 {
		t.Error("a step has begun")
		return 0
	}

	must(t, fs.Remove(name))
	fs.workers.Wait()
}

func TestSlowDiskFreesALargeBacklogWithinTwoMinutes(t *testing.T) {
	const stepTime = 100 * time.Millisecond
	file := removedFile{removedAt: time.Now()}

	freed := int64(0)
	for waited := time.Duration(0); waited < 2*time.Minute; waited += stepTime + pauseMax {
		freed += file.step(file.removedAt.Add(waited))
	}

	if freed < 100<<30 {
		t.Errorf("%d MiB were freed, want at least 100 GiB", freed>>20)
	}
}

func TestStopEndsTheShrinkingOfAFile(t *testing.T) {
	fs, disk, name := withLargeFile(t)
	checks := 0
	disk.free = func() int64 {
		checks++
		fs.Stop()
		return freeBytesMin
	}

	must(t, fs.Remove(name))
	fs.workers.Wait()

	if checks > 1 {
		t.Errorf("%d steps have followed Stop", checks-1)
	}
}

func TestFailedRenameKeepsTheDataOfTheTarget(t *testing.T) {
	fs, _, name := withLargeFile(t)

	if err := fs.Rename(name+".missing", name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("renaming a missing file returns %v", err)
	}
	fs.workers.Wait()

	info, err := os.Stat(name)
	must(t, err)
	if info.Size() != fileBytes {
		t.Errorf("a failed rename has left %d bytes, want %d", info.Size(), fileBytes)
	}
}

// slowClosing is a file system on which closing a reader blocks until the test receives the result from closed.
type slowClosing struct {
	wal.FS
	closed chan error
}

type slowClosingFile struct {
	wal.File
	closed chan error
}

func (d slowClosing) OpenRead(name string) (wal.File, error) {
	file, err := d.FS.OpenRead(name)
	return slowClosingFile{file, d.closed}, err
}

func (f slowClosingFile) Close() error {
	f.closed <- f.File.Close()
	return nil
}

func TestReaderDoesNotWaitForItsClose(t *testing.T) {
	fs, disk, name := withLargeFile(t)
	closed := make(chan error)
	disk.FS = slowClosing{wal.OS, closed}
	reader, err := fs.OpenRead(name)
	must(t, err)

	must(t, reader.Close())

	must(t, <-closed)
}

func TestStopDoesNotWaitForReaders(t *testing.T) {
	fs, _, name := withLargeFile(t)
	reader, err := os.Open(name)
	must(t, err)
	defer reader.Close()
	must(t, fs.Remove(name))

	fs.Stop()
	fs.workers.Wait()

	_, err = reader.ReadAt(make([]byte, 1), fileBytes-1)
	must(t, err)
}
