package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

const (
	// PieceBytes is how much of a snapshot, or of a log, a node returns at a time.
	PieceBytes = 1 << 20
	// Compacted begins the error for entries that a node does not have any more.
	Compacted = "COMPACTED"

	behindPause = 10 * time.Millisecond // until a node that lacks entries is asked again

	logFileBytes  = 16 << 20 // a log file may have one piece more
	logFactor     = 4        // so much longer than the snapshot before it is a log that is worth another one
	snapshotLeast = 64 << 20 // as if a snapshot had at least this size
)

// Node is a running node. Its errors begin with Compacted if it does not have any more what is asked for.
type Node interface {
	// Applied returns the last entry that the node has applied, after all that clients know to be written.
	Applied(ctx context.Context) (index uint64, err error)
	// Log returns entries of a cluster after one of them, or none if there are no more.
	Log(ctx context.Context, cluster string, after wal.End) (Piece, error)
	// OpenSnapshot has the node open a snapshot of the present state for ReadSnapshot.
	OpenSnapshot(ctx context.Context) (Snapshot, error)
	// CPU returns the processor time that the node has used.
	CPU(ctx context.Context) (time.Duration, error)
	// ReadSnapshot returns a piece of its file, an empty one at the end.
	ReadSnapshot(ctx context.Context, last wal.End, offset int64) (piece string, err error)
}

// Piece is entries: those of this process, or what AppendEntries has made of them.
type Piece struct {
	Entries []*pb.Entry
	Encoded string
}

func (p *Piece) isEmpty() bool { return len(p.Entries) == 0 && p.Encoded == "" }

// decode returns the entries of a piece that follows an entry, and verifies those that were encoded.
func (p *Piece) decode(after wal.End) ([]*pb.Entry, error) {
	if p.Encoded == "" {
		return p.Entries, nil
	}
	var entries []*pb.Entry
	r := entryReader{from: bufio.NewReader(strings.NewReader(p.Encoded)), name: "reply of the node", at: after}
	for {
		e, err := r.next()
		if err == io.EOF {
			return entries, nil
		} else if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
}

// Snapshot describes a snapshot that a node has opened.
type Snapshot struct {
	Cluster string // its ID
	Last    wal.End
	UnixMs  int64 // the time of the last entry
	Bytes   int64
}

// copier brings what a node has, and a store lacks, into the store.
type copier struct {
	node Node
	to   Store
	keep time.Duration // of what is older, only what newer moments need stays; 0: all stays

	isCatchingUp bool // it copies a snapshot only if the log does not reach back

	waiting *file // an open snapshot that is copied after its log; nil: none

	snapshots int                                   // copied
	bytes     int64                                 // copied
	wrote     func(context.Context, *logFile) error // gets each log file that is written; may be nil
}

// isCompacted reports whether a node lacks the entries that are asked for.
func isCompacted(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), Compacted)
}

// run copies all that was acknowledged before the call. It returns the cluster's history after that.
func (c *copier) run(ctx context.Context) (*history, error) {
	goal, err := c.node.Applied(ctx)
	if err != nil {
		return nil, err
	}
	list, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	done := false
	of := ""
	for _, h := range slices.Backward(list) {
		of = h.cluster
		if done, err = c.resume(ctx, h, goal); done || err != nil {
			break
		}
	}
	if err == nil && !done {
		var f file
		f, err = c.copyHistory(ctx, list, goal)
		of = f.cluster
	}
	if err != nil {
		return nil, err
	}
	if list, err = c.list(ctx); err != nil {
		return nil, err
	}
	return list[slices.IndexFunc(list, func(h *history) bool { return h.cluster == of })], nil
}

// list returns what the store has. It refuses one that is for something else.
func (c *copier) list(ctx context.Context) ([]*history, error) {
	stored, err := c.to.List(ctx)
	if err != nil {
		return nil, err
	}
	list := histories(stored)
	// Older versions have left a lock where they looked for a backup.
	if len(list) == 0 && slices.ContainsFunc(stored, func(s Stored) bool { return s.Name != wal.LockName }) {
		return nil, fmt.Errorf("%s is not empty and contains no backup: give an empty or new directory", c.to)
	}
	return list, nil
}

// resume copies what follows the newest entries of a history, up to the one wanted, and another snapshot if
// it is time. done is false if the node does not have what follows.
func (c *copier) resume(ctx context.Context, h *history, goal uint64) (done bool, err error) {
	spans := h.spans()
	if len(spans) == 0 {
		return false, nil
	}
	last := spans[len(spans)-1]
	if last.end.Index >= goal { // is it that of this shard at all?
		if _, err := c.node.Log(ctx, h.cluster, last.end); isCompacted(err) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	b := newLogFile(h.cluster, last.end, last.endMs)
	if b, err = c.copyLog(ctx, b, goal); err != nil {
		if isCompacted(err) {
			err = nil
		}
		return false, err
	}
	newest := h.snapshots[len(h.snapshots)-1]
	if c.isCatchingUp || !c.isSnapshotDue(&newest, c.bytes+h.loggedSince(newest)) {
		return true, nil
	}
	f, err := c.copySnapshot(ctx)
	if err == nil { // the moments up to the snapshot
		if _, err = c.copyLog(ctx, b, f.last.Index); isCompacted(err) {
			err = nil
		}
	}
	return true, err
}

// loggedSince returns the size of the logs that follow a snapshot.
func (h *history) loggedSince(snapshot file) (bytes int64) {
	for _, f := range h.spanFrom(snapshot).logs {
		bytes += f.Size
	}
	return bytes
}

// isSnapshotDue reports whether another snapshot is worth its size: what follows the newest one is much longer, which
// makes restoring slow, or the newest one keeps old files from being removed.
func (c *copier) isSnapshotDue(newest *file, logged int64) bool {
	return logged >= logFactor*max(newest.Size, snapshotLeast) || c.keep != 0 && time.Since(time.UnixMilli(newest.toMs)) > c.keep/2
}

// copyLog copies the entries after those of a log file, up to the one wanted, or all that there are if that is 0. It
// returns the file for those that follow.
func (c *copier) copyLog(ctx context.Context, b *logFile, goal uint64) (next *logFile, err error) {
	for heard := time.Now(); goal == 0 || b.last.Index < goal; {
		piece, err := c.node.Log(ctx, b.cluster, b.last)
		if err == nil {
			err = b.add(piece)
		}
		if err != nil {
			return nil, err
		}
		if piece.isEmpty() && goal == 0 {
			break
		}
		if !piece.isEmpty() {
			heard = time.Now()
		} else if time.Since(heard) < patience { // another node of its shard is ahead of it
			time.Sleep(behindPause)
		} else {
			return nil, fmt.Errorf("the node has no entries after %d, and there were some up to %d", b.last.Index, goal)
		}
		if len(b.data) >= logFileBytes {
			if b, err = c.writeLog(ctx, b); err != nil {
				return nil, err
			}
		}
	}
	return c.writeLog(ctx, b)
}

// logFile is a log file that is not written yet.
type logFile struct {
	file
	data   []byte
	merged int // how often it was made of smaller ones
}

func newLogFile(cluster string, after wal.End, ms int64) *logFile {
	b := &logFile{file: file{cluster: cluster, before: after, last: after, toMs: ms}}
	b.data = binary.LittleEndian.AppendUint32([]byte(logMagic), logVersion)
	return b
}

// add adds a piece that a node has sent, or the entries of this one, which need no check.
func (b *logFile) add(piece Piece) error {
	entries, err := piece.decode(b.last)
	if err != nil {
		return err
	}
	for _, e := range entries {
		b.note(e)
		b.last = wal.End{Term: e.GetTerm(), Index: e.GetIndex()}
	}
	b.data, err = AppendEntries(append(b.data, piece.Encoded...), piece.Entries)
	return err
}

// note notes the time of an entry.
func (b *logFile) note(e *pb.Entry) {
	if ms := cluster.EntryTime(e); ms != 0 {
		b.toMs = ms
		if b.fromMs == 0 {
			b.fromMs = ms
		}
	}
}

// writeLog writes a log file, unless it has no entries, and returns the next one.
func (c *copier) writeLog(ctx context.Context, b *logFile) (next *logFile, err error) {
	if b.last == b.before {
		return b, nil
	}
	if b.fromMs == 0 {
		b.fromMs = b.toMs
	}
	if err := c.to.Write(ctx, b.name(), bytes.NewReader(b.data), int64(len(b.data))); err != nil {
		return nil, err
	}
	c.bytes += int64(len(b.data))
	if c.wrote != nil {
		if err := c.wrote(ctx, b); err != nil {
			return nil, err
		}
	}
	next = newLogFile(b.cluster, b.last, b.toMs)
	if len(b.data) >= mergeBytes { // nobody needs it any more
		next.data = append(b.data[:0], next.data...)
	}
	return next, c.keepOpen(ctx)
}

// copySnapshot copies a snapshot of the present state.
func (c *copier) copySnapshot(ctx context.Context) (f file, err error) {
	if f, err = c.openSnapshot(ctx); err == nil {
		err = c.copyOpened(ctx, &f)
		c.snapshots++
	}
	return f, err
}

func (c *copier) openSnapshot(ctx context.Context) (f file, err error) {
	s, err := c.node.OpenSnapshot(ctx)
	if err != nil {
		return f, err
	}
	return fileOf(s)
}

// fileOf returns the file in which a store keeps a snapshot.
func fileOf(s Snapshot) (f file, err error) {
	if len(s.Cluster) < clusterChars || s.Last.Index == 0 || s.Bytes == 0 && s.Last.Index > 1 {
		return f, errors.New("the node does not describe its snapshot")
	}
	return file{Stored: Stored{Size: s.Bytes}, cluster: s.Cluster[:clusterChars], last: s.Last, fromMs: s.UnixMs, toMs: s.UnixMs}, nil
}

// copyOpened copies the snapshot that openSnapshot or openBase has opened.
func (c *copier) copyOpened(ctx context.Context, f *file) error {
	if f.Size == 0 {
		return c.writeEmpty(ctx, f)
	}
	p := &pieces{ctx: ctx, node: c.node, at: f.last, size: f.Size}
	checked, err := checkSnapshot(p, f.Size, f.name())
	if err == nil {
		err = c.to.Write(ctx, f.name(), checked, f.Size)
	}
	c.bytes += f.Size
	return err
}

// pieces reads the file of a snapshot that a node has opened.
type pieces struct {
	ctx  context.Context
	node Node
	at   wal.End
	size int64
	off  int64
	have string
	pace pace
}

// pace leaves a busy node to its clients.
type pace struct {
	at     time.Time // when cpu was asked for
	cpu    time.Duration
	isBusy bool
	due    time.Time // when a busy node is asked for the next piece
}

const (
	paceTime  = 200 * time.Millisecond // over which the use of the processor is measured
	busyShare = 0.5                    // of a processor: a node does most of its work with one
	busyRate  = 150e6                  // bytes a second that a busy node is asked for
	catchUp   = time.Second            // so much of a delay is made up for, as when the store has waited for its disk
)

// pause returns for how long to wait after a piece of some bytes. The time that the piece has taken counts as waiting.
func (p *pace) pause(ctx context.Context, node Node, now time.Time, bytes int) (time.Duration, error) {
	if now.Sub(p.at) >= paceTime {
		cpu, err := node.CPU(ctx)
		if err != nil {
			return 0, err
		}
		p.isBusy = !p.at.IsZero() && float64(cpu-p.cpu) > busyShare*float64(now.Sub(p.at))
		p.at, p.cpu = now, cpu
	}
	if !p.isBusy {
		p.due = now
		return 0, nil
	}
	if oldest := now.Add(-catchUp); p.due.Before(oldest) {
		p.due = oldest
	}
	p.due = p.due.Add(time.Duration(bytes) * time.Second / busyRate)
	return max(p.due.Sub(now), 0), nil
}

// Read implements io.Reader.
func (p *pieces) Read(b []byte) (n int, err error) {
	if p.have == "" && p.off < p.size {
		piece, err := p.node.ReadSnapshot(p.ctx, p.at, p.off)
		if err != nil {
			return 0, fmt.Errorf("read a snapshot from the node: %v", err) // no io.EOF: the file has not ended
		}
		pause, err := p.pace.pause(p.ctx, p.node, time.Now(), len(piece))
		if err != nil {
			return 0, fmt.Errorf("read a snapshot from the node: %v", err)
		}
		time.Sleep(pause)
		p.have = piece
		p.off += int64(len(piece))
	}
	if p.have == "" {
		return 0, io.EOF
	}
	n = copy(b, p.have)
	p.have = p.have[n:]
	return n, nil
}

// checkedSnapshot hands on the bytes of a snapshot file, and an error instead of its end if it is damaged.
type checkedSnapshot struct {
	snap *wal.SnapReader
	raw  bytes.Buffer // read, and not handed on yet
	data []byte
	err  error
}

func checkSnapshot(from io.Reader, size int64, name string) (c *checkedSnapshot, err error) {
	c = &checkedSnapshot{data: make([]byte, 256<<10)}
	c.snap, err = wal.ReadSnap(io.TeeReader(from, &c.raw), size, name)
	return c, err
}

// Read implements io.Reader.
func (c *checkedSnapshot) Read(b []byte) (n int, err error) {
	for c.raw.Len() == 0 && c.err == nil {
		_, c.err = c.snap.Read(c.data)
	}
	if c.raw.Len() > 0 && (c.err == nil || c.err == io.EOF) {
		return c.raw.Read(b)
	}
	return 0, c.err
}
