// Package fsync makes changes to directories durable. It imports only the standard library, so any layer may use it.
package fsync

import (
	"cmp"
	"os"
	"runtime"
)

// Dir flushes a directory to the disk, so that files which were created, renamed or removed in it stay so after a power
// loss. On Windows Dir does nothing, because that system has no such call, and its file system journals directories.
func Dir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}
