package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/fsync"
	"github.com/laurocaetano/foxtail/resp/config"
)

// An operator who has lost the administrator's password can reset the user default.
//
// Users are replicated, so no command can change them in the directory of one node: that node would diverge from the
// others. foxtail recover --reset-default-user therefore leaves a request in the directory, and the node proposes the
// reset through the log at its next start. Write access to the directory is the proof that the operator may do so.
//
// The request is an empty file, so it needs no version and no checksum.

const userResetFile = "reset-default-user"

// requestUserReset implements "foxtail recover --reset-default-user". It explains the reset, asks for confirmation, and
// leaves the request in dir, which belongs to a stopped node.
func requestUserReset(dir string, confirm func(question string) bool) error {
	found, err := inspectDirectory(dir, cluster.Addr{})
	if err != nil {
		return err
	}
	switch {
	case found.Number == 0 || found.Damaged():
		return errors.New("the directory has no intact data of a cluster member: use another node")
	case found.Shard > 1:
		return fmt.Errorf("the node belongs to shard %d: use a node of shard 1, which manages the users",
			found.Shard)
	}
	fmt.Printf("At its next start, node %s resets the user default on all nodes of its cluster.\n"+
		"The user is turned on, gets all permissions, and has the requirepass of this node as its only password.\n"+
		"The other users and the data do not change. The reset needs a quorum.\n", found.NodeID)
	if !confirm("Reset the user default?") {
		return errNotConfirmed
	}
	path := filepath.Join(dir, userResetFile)
	if err := errors.Join(os.WriteFile(path, nil, 0o600), fsync.Dir(dir)); err != nil {
		return err
	}
	fmt.Printf("done: give the node a new requirepass, and start it. To cancel the reset, delete %s\n", path)
	return nil
}

// pendingUserReset checks at startup whether "foxtail recover --reset-default-user" has left its request file in the
// data directory. If so, it returns the function that deletes the file, which the node calls when the reset is applied.
// The function is nil without such a file, and on an in-memory node.
func pendingUserReset(cfg *config.Config, log *slog.Logger) (removeRequest func(), err error) {
	path := filepath.Join(cfg.Str(config.Dir), userResetFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || !cfg.Bool(config.Appendonly) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if !cfg.Given(config.Requirepass) {
		return nil, fmt.Errorf("the user default is to be reset, but the node has no requirepass: set requirepass "+
			"to the new password, or cancel the reset by deleting %s", path)
	}
	return func() {
		if err := errors.Join(os.Remove(path), fsync.Dir(filepath.Dir(path))); err != nil {
			log.Error("cannot remove the request to reset the user default: delete the file, or the next start "+
				"repeats the reset", "path", path, "error", err)
		}
	}, nil
}
