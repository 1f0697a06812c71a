package reclaim

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// observe returns a function that reports the size of a file, also after its removal.
func observe(t *testing.T, name string) (size func() int64) {
	// An O_PATH descriptor cannot read, so it does not prevent a file lease.
	observer, err := unix.Open(name, unix.O_PATH, 0)
	must(t, err)
	t.Cleanup(func() { unix.Close(observer) })
	if !isLocal(observer) {
		t.Skip("files are not shortened on the file system of the temporary directory")
	}

	return func() int64 {
		var stat unix.Stat_t
		must(t, unix.Fstat(observer, &stat))
		return stat.Size
	}
}

func TestFileShrinksInStepsWhileTheDiskHasRoom(t *testing.T) {
	for stepsWithRoom := range int64(5) {
		fs, disk, name := withLargeFile(t)
		size := observe(t, name)

		free := freeBytesMin + stepsWithRoom
		disk.free = func() int64 {
			free--
			return free
		}
		must(t, fs.Remove(name))
		fs.workers.Wait()

		if want := max(fileBytes-stepsWithRoom*stepBytes, 0); size() != want {
			t.Errorf("with room for %d steps, the file was closed at %d bytes, want %d", stepsWithRoom, size(), want)
		}
	}
}

func TestFileShrinksAfterItsLastUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, _, name := withLargeFile(t)
		size := observe(t, name)
		expect := func(when string, want int64) {
			time.Sleep(time.Minute)
			if size() != want {
				t.Errorf("%s, the file has %d bytes, want %d", when, size(), want)
			}
		}
		reader, err := os.Open(name)
		must(t, err)
		mapped, err := unix.Mmap(int(reader.Fd()), 0, fileBytes, unix.PROT_READ, unix.MAP_PRIVATE)
		must(t, err)

		must(t, fs.Remove(name))
		expect("with a reader", fileBytes)

		must(t, reader.Close())
		expect("with a mapping", fileBytes)

		must(t, unix.Munmap(mapped))
		expect("without users", 0)
	})
}

func TestReplacedFileShrinks(t *testing.T) {
	fs, _, name := withLargeFile(t)
	size := observe(t, name)
	must(t, os.WriteFile(name+".new", []byte("new"), 0o600))

	must(t, fs.Rename(name+".new", name))
	fs.workers.Wait()

	data, err := os.ReadFile(name)
	must(t, err)
	if size() != 0 || string(data) != "new" {
		t.Errorf("the old file was closed at %d bytes, and the new file holds %q", size(), data)
	}
}
