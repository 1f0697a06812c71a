// Package fsync makes changes to directories durable. It imports only the standard library, so any layer may use it.
package fsync

import (
	"cmp"
	"os"
)

// Dir flushes a directory to the disk, so that files which were created, renamed or removed in it stay so after a power
// loss.
func Dir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}
