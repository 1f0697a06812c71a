package backup

import (
	"bytes"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// The base of a node is the oldest snapshot from which its log continues. A backup that cannot continue an earlier one
// begins with the base, and not with a new snapshot, for two reasons. The backup then has all the history that the node
// has. And a new snapshot would make the node compact its log, which may be the only way back after a mistake.

// base describes the oldest snapshot from which a node's log continues, after the node has opened it for copying.
type base struct {
	file
	// startIndex is the entry whose timestamp appears in the file's name, or 0 if that is the snapshot's last entry.
	startIndex uint64
	next       *pb.Entry // the first entry after the snapshot that has a timestamp, or nil
}

// beginAtNextEntry names the base after the first moment at which the log proves that the cluster had this state.
func (b *base) beginAtNextEntry() {
	if b.next == nil {
		b.toMs = max(b.toMs, time.Now().UnixMilli())
		return
	}
	b.toMs = cluster.EntryTime(b.next)
	b.startIndex = b.next.GetIndex()
}

// openBase opens the oldest snapshot from which the node's log continues. If the node cannot provide one, the error
// satisfies isCompacted.
func openBase(ctx context.Context, node Node) (b base, err error) {
	s, err := node.OpenBase(ctx)
	if err != nil {
		return b, err
	}
	if b.file, err = fileOf(s); err != nil {
		return b, err
	}

	b.next, err = firstTimedEntry(ctx, node, b.cluster, b.last)
	if err != nil || b.next == nil {
		return b, err
	}
	// A cluster's first snapshot gets the time of the following entry, because the backup must not claim to cover the
	// time before the cluster began. After a restore or a recovery, the snapshot's own time is that of the old data,
	// although the old cluster had other states after that time.
	data, err := cluster.WholeBatch(b.next)
	if b.Size == 0 || bytes.Equal(data, engine.GapBatch()) {
		b.beginAtNextEntry()
	}
	return b, err
}

// firstTimedEntry reads the node's log from the given position, and returns the first entry that has a timestamp, or
// nil if there is none. The string argument is the cluster's ID.
func firstTimedEntry(ctx context.Context, node Node, of string, after wal.End) (*pb.Entry, error) {
	for {
		piece, err := node.Log(ctx, of, after)
		if err != nil || piece.isEmpty() {
			return nil, err
		}
		entries, err := piece.decode(after)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			after = (wal.End{Term: e.GetTerm(), Index: e.GetIndex()})
			if cluster.EntryTime(e) != 0 {
				return e, nil
			}
		}
	}
}

// copyHistory copies the node's oldest usable snapshot, and its log up to the index goal. If the node has no such
// snapshot, it copies a new one instead. The argument stored lists the store's existing files.
func (c *copier) copyHistory(ctx context.Context, stored []*history, goal uint64) (f file, err error) {
	f, _, err = c.copyLogOfBase(ctx, stored, goal)
	if isCompacted(err) {
		return c.copySnapshot(ctx)
	}
	if err == nil {
		err = c.copyOpened(ctx, &f)
		c.snapshots++
	}
	return f, err
}

// copyLogOfBase opens the node's oldest usable snapshot, and copies the log that follows it, up to the index goal. The
// caller copies the snapshot afterwards. In the other order, an interrupted copy would look like a complete backup of
// an old state.
func (c *copier) copyLogOfBase(ctx context.Context, stored []*history, goal uint64) (file, *logFile, error) {
	b, err := openBase(ctx, c.node)
	if err != nil {
		return b.file, nil, err
	}
	h := historyOf(stored, b.cluster)
	if spans := h.spans(); len(spans) > 0 && compareEnds(b.last, spans[len(spans)-1].end) <= 0 {
		// The node's log does not continue the store, so it may conflict with the entries that the store has.
		return b.file, nil, errors.New(Compacted + " the store has entries that the node lacks")
	}
	if h.hasLaterWrites(b.file) {
		b.beginAtNextEntry()
	}

	copied := h.spanFrom(b.file) // log files that an interrupted attempt has already copied
	if _, err := c.node.Log(ctx, b.cluster, copied.end); err != nil {
		return b.file, nil, err
	}
	next, err := c.copyLogFirst(ctx, &b.file, newLogFile(b.cluster, copied.end, copied.endMs), max(goal, b.startIndex))
	return b.file, next, err
}

// copyLogFirst is copyLog for a caller that copies an open snapshot afterwards. The snapshot stays open meanwhile.
func (c *copier) copyLogFirst(ctx context.Context, snapshot *file, b *logFile, goal uint64) (*logFile, error) {
	if snapshot.Size > 0 {
		c.waiting = snapshot
		defer func() { c.waiting = nil }()
	}
	return c.copyLog(ctx, b, goal)
}

// writeEmpty writes the snapshot file of the state before the first entry of a shard.
func (c *copier) writeEmpty(ctx context.Context, f *file) error {
	shard := (&history{cluster: f.cluster}).shard()
	empty := engine.New(engine.Options{NoDatabases: shard > 1}).Snapshot()
	defer empty.Release()
	var encoded bytes.Buffer
	w := wal.NewSnapEncoder(&encoded, uint32(shard), f.last.Term, f.last.Index, &pb.ConfState{}, 0)
	// The header of package cluster: format version 1, and the time of the last entry, which is 0.
	_, err := w.Write([]byte{1, 0, 0, 0, 0, 0, 0, 0, 0})
	if err == nil {
		_, err = empty.WriteTo(w)
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	c.bytes += int64(encoded.Len())
	return c.to.Write(ctx, f.name(), &encoded, int64(encoded.Len()))
}
