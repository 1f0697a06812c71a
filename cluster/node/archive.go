package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/backup"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
	pb "go.etcd.io/raft/v3/raftpb"
)

// archiveStopTimeout limits how long a stopping node waits for the archive's goroutine, because nothing can cancel a
// system call on a file server that hangs. A call that completes later is harmless, as with a former leader.
const archiveStopTimeout = 2 * time.Second

func archiveLocation(cfg *config.Config) backup.Location {
	return backup.Location{Name: cfg.Str(config.Archive), KeyFile: cfg.Str(config.ArchiveKeyFile)}
}

// checkArchiveKey checks archive-key-file, also without an archive, because foxtail control restore uses the key too.
func checkArchiveKey(cfg *config.Config) error {
	if err := backup.CheckKeyFile(cfg.Str(config.ArchiveKeyFile)); err != nil {
		return fmt.Errorf("archive-key-file: %w", err)
	}
	return nil
}

// startArchive starts a goroutine that continuously copies the Raft log to the destination in the "archive" directive,
// until stop is called. It does nothing if the directive is not set.
func (db *Node) startArchive() (stop func(), err error) {
	if err := checkArchiveKey(db.cfg); err != nil {
		return nil, err
	}
	dest := archiveLocation(db.cfg)
	if dest.Name == "" {
		return func() {}, nil
	}

	a, err := backup.NewArchive(archiveSource{db}, dest, db.cfg.Str(config.ArchiveKeep), archiveSource{db}.leads, db.log)
	if err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	a.Address = cluster.Addr(db.cfg.Announce()).Client()
	db.archive = a
	a.Completed = func(at time.Time) { // only a leader completes the archive, so the node is open
		db.reactor.Post(func() {
			// The offsets convert real time to the node's wall clock, which DEBUG commands and tests can shift.
			db.node.ArchiveTracker().Completed(at.UnixMilli() + db.clockOffset + db.fastForwardMs)
		})
	}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		a.Run(ctx)
	}()

	return func() {
		cancel()
		select {
		case <-ended:
		case <-time.After(archiveStopTimeout):
			db.log.Warn("the archive does not respond; the node stops without waiting for the archive",
				"archive", a.Destination())
		}
	}, nil
}

// archiveSource implements backup.Node for the local node, so that the archive's goroutine can read the node's log and
// snapshots.
type archiveSource struct{ db *Node }

// onLoop runs the function do on the event loop, and waits until that function reports a result or ctx ends. It fails
// if the node has not opened its log yet.
func onLoop[T any](ctx context.Context, db *Node, do func(op operator, done func(T, error))) (v T, err error) {
	type result struct {
		v   T
		err error
	}
	reply := make(chan result, 1)
	db.reactor.Post(func() {
		if db.node == nil {
			reply <- result{err: errors.New("the node is reading its log")}
			return
		}
		do(operator{db.Core}, func(v T, err error) { reply <- result{v, err} })
	})
	select {
	case r := <-reply:
		return r.v, r.err
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// leads reports whether this node leads its shard. It asks the event loop, and returns false if that fails.
func (a archiveSource) leads(ctx context.Context) bool {
	leads, err := onLoop(ctx, a.db, func(op operator, done func(bool, error)) {
		_, leads := op.node.Leads(op.node.DataGroup())
		done(leads, nil)
	})
	return leads && err == nil
}

// Applied implements backup.Node by returning the index of the last applied entry.
func (a archiveSource) Applied(ctx context.Context) (uint64, error) {
	return onLoop(ctx, a.db, func(op operator, done func(uint64, error)) { done(op.State().Applied(), nil) })
}

// Log implements backup.Node by returning log entries that follow the given position.
func (a archiveSource) Log(ctx context.Context, cluster string, after wal.End) (backup.Piece, error) {
	ents, err := onLoop(ctx, a.db, func(op operator, done func([]*pb.Entry, error)) { done(op.entriesAfter(cluster, after)) })
	return backup.Piece{Entries: ents}, err
}

// CPU implements backup.Node. It returns the user and system CPU time that this process has used.
func (a archiveSource) CPU(context.Context) (time.Duration, error) {
	user, sys := stats.CPUSeconds()
	return time.Duration((user + sys) * float64(time.Second)), nil
}

// OpenSnapshot implements backup.Node by opening a snapshot of this node for ReadSnapshot.
func (a archiveSource) OpenSnapshot(ctx context.Context) (backup.Snapshot, error) {
	return a.open(ctx, operator.OpenSnapshot)
}

// OpenBase opens the snapshot that the node's retained log follows, so that a new archive also covers the history that
// the node still has.
func (a archiveSource) OpenBase(ctx context.Context) (backup.Snapshot, error) {
	return a.open(ctx, func(op operator, done func(resp.OpenSnapshot, error)) { done(op.OpenBase()) })
}

// open runs do, which opens a snapshot, on the event loop, and converts the result for package backup.
func (a archiveSource) open(
	ctx context.Context, do func(operator, func(resp.OpenSnapshot, error)),
) (backup.Snapshot, error) {
	s, err := onLoop(ctx, a.db, do)
	last := wal.End{Term: s.Term, Index: s.Index}
	return backup.Snapshot{Cluster: s.Cluster, Last: last, UnixMs: s.UnixMs, Bytes: s.Bytes}, err
}

// ReadSnapshot implements backup.Node by returning the chunk at offset of the snapshot that ends at the log position
// last.
func (a archiveSource) ReadSnapshot(ctx context.Context, last wal.End, offset int64) (string, error) {
	piece, err := onLoop(ctx, a.db, func(op operator, done func([]byte, error)) {
		op.ReadSnapshot(last.Term, last.Index, offset, done)
	})
	return string(piece), err
}

// archiveStatus connects the archive to the node's cluster.ArchiveTracker. REQUIRES: the node is open.
type archiveStatus struct{ *Core }

func (a archiveStatus) leads() bool {
	_, leads := a.node.Leads(a.node.DataGroup())
	return leads
}

// turn is the task that updates the archive's progress once a second. Only a leader writes the archive, so only a
// leader reports that the archive is failing.
func (a archiveStatus) turn(now time.Duration) turn.Wake {
	a.node.ArchiveTracker().Update(a.clock.unixMs, a.leads() && a.archive.Trouble() != "")
	return turn.At(now + time.Second)
}
