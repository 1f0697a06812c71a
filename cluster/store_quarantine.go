package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A node whose log has diverged from the cluster's log (log_matching.go) moves its files into a subdirectory, and
// joins again as a new member that replaces the old one. It gets a new Raft ID, so that none of its earlier votes and
// acknowledgements counts. The subdirectory is a valid data directory of a stopped node, which foxtail log, check and
// recover accept.

// DivergedError reports that this node's data or log differs from that of the rest of the cluster, and must not be
// served.
type DivergedError struct {
	Group uint32 `json:"group"`
	Index uint64 `json:"index"` // the entry after which the states were compared
	Agree int    `json:"agree"` // voters that agree on another state; 0: no majority agrees on any

	// Replaced says that the other nodes lack this node's last entries, and have committed different entries in their
	// place (log_matching.go). First is the first conflicting entry that was found, and Last is the last entry of this
	// node's log. First is 0 if an operator has recovered the group on another node (epoch.go).
	Replaced bool   `json:"replaced,omitempty"`
	First    uint64 `json:"first,omitempty"`
	Last     uint64 `json:"last,omitempty"`
	Kept     uint64 `json:"kept,omitempty"` // see nodestatus.QuarantinedLog

	// Obsolete, with Replaced, says that the node was removed, and has nothing that the cluster lacks
	// (discovery_seed.go).
	Obsolete bool `json:"obsolete,omitempty"`
}

func (e *DivergedError) Error() string {
	detail := fmt.Sprintf("%d voters agree on a different state", e.Agree)
	switch {
	case e.Replaced && e.First == 0:
		detail = "the other nodes have continued with a different history"
	case e.Replaced:
		detail = fmt.Sprintf("the other nodes have continued without its entries %d to %d", e.First, e.Last)
	case e.Agree == 0:
		detail = "no majority of the voters agrees on a state, so none can be served"
	}
	return fmt.Sprintf("cluster: QUARANTINED: group %d: the state of this node after entry %d has diverged: %s",
		e.Group, e.Index, detail)
}

// quarantine stops this node because its data or log has diverged from the cluster's. The reason is saved in the node's
// identity, so that the node does not serve that data after a restart.
func (st *store) quarantine(e *DivergedError) {
	if !e.Replaced { // a node with a replaced history needs no operator, and quarantineLog says what it does
		st.cfg.Log.Error("this node is quarantined because its state has diverged; "+
			"foxtail status on another node shows how to refill it", "reason", e)
	}
	st.id.Quarantined = e
	if err := st.saveIdentity(); err != nil {
		st.cfg.Log.Error("cannot record the quarantine on disk; do not start this node without foxtail refill", "err",
			err)
	}
	st.proc.fail(e)
}

// quarantineFile lists the quarantined logs.
const (
	quarantineFile  = "histories"
	quarantineMagic = "foxtail history "
)

// quarantineLog moves this node's log and snapshots to a backup directory, and clears its identity. It keeps the other
// members' addresses, so that the node joins the cluster again as a new member.
func (st *store) quarantineLog() error {
	diverged := *st.id.Quarantined
	backupDir := filepath.Join(st.cfg.Dir, "history-"+st.id.NodeID[:nodeIDPrefixDigits])
	// The record is saved with Moving set to true, which makes st.open below move the files.
	*st.quarantinedLogs = append(*st.quarantinedLogs,
		nodestatus.QuarantinedLog{Dir: backupDir, Group: diverged.Group, First: diverged.First, Last: diverged.Last,
			Kept: diverged.Kept, Moving: true, Obsolete: diverged.Obsolete})
	err := errors.Join(st.saveMembers(), st.log.Close(), st.saveQuarantinedLogs())
	*st.id = identity{}
	if err == nil {
		err = st.open()
	}
	if err != nil {
		return fmt.Errorf("move the diverged history to a backup directory: %w", err)
	}
	if diverged.Obsolete { // The log holds nothing that the cluster lacks, so no warning is needed.
		st.cfg.Log.Info("the cluster size includes this removed node, so the node joins again as a new member")
		return nil
	}
	st.cfg.Log.Warn("the cluster has continued with another history than that of this node; its files were moved "+
		"to a backup directory, and it rejoins the cluster", "kept", backupDir,
		"group", groupName(diverged.Group), "first", diverged.First, "last", diverged.Last)
	return nil
}

// saveQuarantinedLogs stores the list of this node's former logs that were moved to backup directories.
func (st *store) saveQuarantinedLogs() error {
	return writeNote(st.cfg.FS, filepath.Join(st.cfg.Dir, quarantineFile), quarantineMagic, *st.quarantinedLogs)
}

// loadQuarantinedLogs reads the list of quarantined logs, and first moves any files that an earlier run has not moved.
func (st *store) loadQuarantinedLogs() error {
	name := filepath.Join(st.cfg.Dir, quarantineFile)
	*st.quarantinedLogs = nil
	err := readNote(st.cfg.FS, name, quarantineMagic, st.quarantinedLogs)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w; this file only lists the history-* directories, so delete it to start", name, err)
	}
	for i := range *st.quarantinedLogs {
		if a := &(*st.quarantinedLogs)[i]; a.Moving {
			if err := moveFiles(st.cfg.FS, st.cfg.Dir, a.Dir); err != nil {
				return err
			}
			a.Moving = false
			return st.saveQuarantinedLogs()
		}
	}
	return nil
}

// moveFiles moves a log and its snapshots. It can be repeated.
func moveFiles(disk wal.FS, from, to string) error {
	if err := disk.MkdirAll(to); err != nil {
		return err
	}
	lock, err := disk.Lock(to) // the lock file marks the target as a node's data directory
	if err != nil {
		return err
	}
	defer lock.Close()
	names, err := disk.List(from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if wal.IsFile(name) {
			if err := disk.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				return err
			}
		}
	}
	return errors.Join(disk.SyncDir(to), disk.SyncDir(from))
}

// deleteDirectory deletes the named files and then their directory, in the background.
func (st *store) deleteDirectory(dir string, names []string) {
	var failed error
	st.cfg.Background(func() {
		// The empty name stands for the directory itself.
		for _, name := range append(names, "") {
			if err := st.cfg.FS.Remove(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
				failed = errors.Join(failed, err)
			}
		}
	}, func() {
		if failed != nil {
			st.cfg.Log.Warn("cannot delete the data of this node's former membership", "error", failed)
		}
	})
}

// quarantineCheckTicks is the interval at which a node checks whether the backup directories of its quarantined logs
// still exist.
const quarantineCheckTicks = 200

// pruneQuarantinedLogs maintains the list of this node's former logs that were moved to backup directories. It forgets
// the logs whose directories were removed, and deletes the logs that hold nothing that the cluster lacks (Obsolete).
func (st *store) pruneQuarantinedLogs() {
	var remaining []nodestatus.QuarantinedLog
	for _, a := range *st.quarantinedLogs {
		names, err := st.cfg.FS.List(a.Dir)
		isUnreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
		if len(names) == 0 && !isUnreadable {
			continue
		}

		// A deleted log stays in the list until a later call finds its directory empty.
		remaining = append(remaining, a)
		hasCurrentData := !st.id.Filling
		if a.Obsolete && hasCurrentData {
			st.deleteDirectory(a.Dir, names)
		}
	}
	if len(remaining) == len(*st.quarantinedLogs) {
		return
	}
	*st.quarantinedLogs = remaining
	if err := st.saveQuarantinedLogs(); err != nil {
		st.cfg.Log.Warn("cannot remove a deleted backup directory from the list of histories", "error", err)
	}
}
