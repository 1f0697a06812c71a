package cluster

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// StoppedLog gives read-only access to the data group's log in a stopped node's directory, including uncommitted
// entries.
type StoppedLog struct {
	Shard       uint32
	First, Last uint64 // the entries that the log has; the first ones may also be in the snapshot

	fs      wal.FS
	dir     string
	log     *wal.Log
	entries raft.Storage
}

// OpenStoppedLog opens the log in a directory. The caller closes the result.
func OpenStoppedLog(fsys wal.FS, dir string) (*StoppedLog, error) {
	log, err := wal.OpenRead(fsys, dir)
	if err != nil {
		return nil, err
	}
	id, err := readIdentity(log)
	l := &StoppedLog{Shard: max(id.Shard, 1), fs: fsys, dir: dir, log: log}
	l.entries = log.Storage(l.Shard)
	if err == nil {
		l.First, err = l.entries.FirstIndex()
	}
	if err == nil {
		l.Last, err = l.entries.LastIndex()
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return l, nil
}

// Close closes the log.
func (l *StoppedLog) Close() error { return l.log.Close() }

// LoadSnapshot loads into a new Replay the snapshot from which the node itself would start.
func (l *StoppedLog) LoadSnapshot(r *Replay) error {
	snap, err := l.entries.Snapshot()
	if err != nil {
		return err
	}
	switch m := snap.GetMetadata(); m.GetIndex() {
	case 0:
		return fmt.Errorf("%s: %w: it has not received the data of its cluster yet", l.dir, ErrNotMember)
	case bootstrapIndex: // the empty state, which has no file
		r.g.applied, r.g.appliedTerm = m.GetIndex(), m.GetTerm()
		return nil
	default:
		file, err := wal.OpenSnapFile(l.fs, wal.SnapFile(l.dir, l.Shard, m.GetTerm(), m.GetIndex()))
		if err != nil {
			return err
		}
		defer file.Close()
		return r.Load(file)
	}
}

// Read calls the function each for every entry from index next to the end of the log. It stops at the first error.
func (l *StoppedLog) Read(next uint64, each func(e *pb.Entry) error) error {
	for next <= l.Last {
		ents, err := l.entries.Entries(next, l.Last+1, turnBytesMax)
		if err != nil {
			return err
		}
		for _, e := range ents {
			if err := each(e); err != nil {
				return err
			}
		}
		next += uint64(len(ents))
	}
	return nil
}
