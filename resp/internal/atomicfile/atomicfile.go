// Package atomicfile replaces the configuration file and the ACL file. A node records the lines that it has written to
// those files, so former content that came back after a power loss would count as an edit by the operator.
package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/laurocaetano/foxtail/cluster/fsync"
)

// Replace writes and syncs a temporary file and renames it to path, so that a crash leaves either the old or the new
// content. After a successful return, the new content survives a power loss.
func Replace(path string, data []byte, mode os.FileMode) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp*")
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name()) // fails once it was renamed, as it should

	_, err = tmp.Write(data)
	if err == nil {
		err = tmp.Chmod(mode)
	}
	if err == nil {
		err = tmp.Sync()
	}
	cerr := tmp.Close()
	if err == nil {
		err = cerr
	}

	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err == nil {
		err = fsync.Dir(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("rewrite %s: %w", path, err)
	}
	return nil
}
