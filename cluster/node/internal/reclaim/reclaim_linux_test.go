package reclaim

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFileShrinksInStepsWhileTheDiskHasRoom(t *testing.T) {
	for stepsWithRoom := range int64(5) {
		fs, disk, name := withLargeFile(t)
		observer, err := unix.Open(name, unix.O_PATH, 0) // Such a descriptor cannot read, and prevents no lease.
		must(t, err)
		defer unix.Close(observer)
		if !isLocal(observer) {
			t.Skip("files are not shortened on the file system of the temporary directory")
		}

		free := freeBytesMin + stepsWithRoom
		disk.free = func() int64 {
			free--
			return free
		}
		must(t, fs.Remove(name))
		fs.workers.Wait()

		var stat unix.Stat_t
		must(t, unix.Fstat(observer, &stat))
		if want := max(fileBytes-stepsWithRoom*stepBytes, 0); stat.Size != want {
			t.Errorf("with room for %d steps, the file was closed at %d bytes, want %d", stepsWithRoom, stat.Size, want)
		}
	}
}
