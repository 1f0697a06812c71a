package node

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// recoverBefore implements "foxtail recover DIR --before INDEX", which drops the entry at index and all later entries.
// It changes the directory only after confirmed has returned true.
func recoverBefore(dir string, index uint64, out io.Writer, confirmed func(question string) bool) error {
	r, err := prepareRecovery(dir, nil, out)
	if err != nil {
		return err
	}
	defer r.watch.stop()
	var dropped droppedWrites
	n, survivor, err := cluster.OpenSurvivorBefore(r.config, cluster.Truncation{Before: index, Dropped: dropped.add})
	kept := filepath.Join(dir, fmt.Sprint("dropped-", index))
	if errors.Is(err, cluster.ErrInSnapshot) {
		if _, statErr := os.Stat(kept); statErr == nil {
			return fmt.Errorf("%w. %s exists, so this recovery has probably completed: start the node", err, kept)
		}
		return fmt.Errorf("%w, so this directory no longer has the state before entry %d. "+
			"Check the index, use the directory of another node, or restore a backup with foxtail restore --at",
			err, index)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "node %s: the state before entry %d has %d keys\n",
		survivor.NodeID, index, countKeys(r.state.engine))
	fmt.Fprintf(out, "DROPPED: entries %d to %d, the end of this node's log, with %s", index, survivor.Last, &dropped)
	fmt.Fprint(out, describeRisks(survivor))
	err = errNotConfirmed
	if confirmed(fmt.Sprintf("Drop these writes from %s?", dir)) {
		if kept, err = copyLog(dir, kept); err == nil {
			err = n.Recover()
		}
	}
	if err := errors.Join(err, n.Close()); err != nil {
		return err
	}
	fmt.Fprintf(out, "The former log is kept in %s. To list all dropped writes, run: foxtail log %[1]s\n", kept)
	fmt.Fprintln(out, "done: start this node as before.", nextSteps(survivor))
	return nil
}

// describeRisks returns the part of the report of "foxtail recover --before" that explains the effects on other nodes
// and on the cluster metadata.
func describeRisks(r cluster.SurvivorState) string {
	var b strings.Builder
	if len(r.Others) > 0 {
		fmt.Fprintln(&b, "also dropped: later entries that only other nodes have. These nodes do not reply:",
			clientAddrs(r.Others))
	}
	if len(r.There) > 0 {
		fmt.Fprintln(&b, "the nodes of other shards keep their data and can keep running:", clientAddrs(r.There))
	}
	if r.Meta {
		fmt.Fprintln(&b, "the cluster metadata has no quorum, so this node's copy of it is recovered too")
	}
	if r.Quarantined != nil {
		fmt.Fprintln(&b, "RISK:", r.Quarantined)
	}
	return b.String()
}

// copyLog copies the log and snapshots in dir to a new directory, and returns that directory's path. The path is the
// argument to, with a timestamp appended if that name is taken. The copy gets its final name only when it is complete
// and durable.
func copyLog(dir, to string) (path string, err error) {
	partial := to + ".unfinished"
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	if err := copyDataFiles(dir, partial); err != nil {
		err = fmt.Errorf("nothing was dropped, because the log could not be copied to %s first: %w", to, err)
		return "", errors.Join(err, os.RemoveAll(partial))
	}
	path = to
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		path += time.Now().UTC().Format("-20060102T150405.000Z")
	}
	if err := os.Rename(partial, path); err != nil {
		return "", err
	}
	return path, wal.OS.SyncDir(dir)
}

func copyDataFiles(from, to string) error {
	names, err := wal.OS.List(from)
	if err != nil {
		return err
	}
	if err := wal.OS.MkdirAll(to); err != nil {
		return err
	}
	for _, name := range names {
		if wal.IsDataFile(name) {
			if err := copyFile(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				return err
			}
		}
	}
	return wal.OS.SyncDir(to)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
