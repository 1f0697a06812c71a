// Package atomicfile replaces the configuration file and the ACL file. A node records the lines that it has written to
// those files, so former content that came back after a power loss would count as an edit by the operator.
package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/laurocaetano/foxtail/cluster/fsync"
)

// Replace writes and syncs a temporary file and renames it to path, so that a crash leaves either the old or the new
// content. After a successful return, the new content survives a power loss.
func Replace(path string, data []byte, mode os.FileMode) error {
	tmp, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(mode))
	if err != nil {
		return err
	}
	defer tmp.Cleanup()

	if _, err = tmp.Write(data); err == nil {
		err = tmp.CloseAtomicallyReplace()
	}
	if err == nil {
		err = fsync.Dir(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("rewrite %s: %w", path, err)
	}
	return nil
}
