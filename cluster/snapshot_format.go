package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine/binread"
)

// A snapshot's data begins with a small header, then comes what the state
// machine wrote:
//
//	version 1 | highest time stamped into the entries it stands for 8
//	version 2 | the same | the unfinished large batches (fragments.go)
//
// Version 2 is written only if there are such batches.
const (
	snapshotVersion          = 1
	fragmentsSnapshotVersion = 2
	snapshotHeaderSize       = 9
)

// header returns the bytes with which the data of a snapshot at this position begins.
func (at position) header() []byte {
	header := binary.LittleEndian.AppendUint64([]byte{snapshotVersion}, uint64(at.unixMs))
	if len(at.partialBatches) > 0 {
		header[0] = fragmentsSnapshotVersion
	}
	return header
}

// groupSnapshot is a group's state at one entry: the state machine's snapshot and the partial batches (P2).
type groupSnapshot struct {
	Snapshot
	partialBatches []partialBatch
}

// freeze returns a snapshot of the state machine, combined with the given fragmented batches, which are incomplete at
// the same log index.
func (g *group) freeze(batches []partialBatch) (Snapshot, error) {
	s, err := g.checkpoints.freeze()
	if err != nil || len(batches) == 0 {
		return s, err
	}
	return groupSnapshot{s, slices.Clone(batches)}, nil
}

const partialBatchFields = 6

// WriteTo writes the incomplete batches, followed by the state machine's snapshot. The batches have this layout, with
// sizes in bytes:
//
//	count 4 | (origin 8 | first 8 | total 8 | due 8 | warned 8 | size 8 | fragments){count}
func (s groupSnapshot) WriteTo(w io.Writer) (written int64, err error) {
	put := func(b []byte) {
		if err == nil {
			var n int
			n, err = w.Write(b)
			written += int64(n)
		}
	}

	put(binary.LittleEndian.AppendUint32(nil, uint32(len(s.partialBatches))))
	for _, batch := range s.partialBatches {
		warned := uint64(0)
		if batch.hasTimedOutOnce {
			warned = 1
		}
		for _, v := range [partialBatchFields]uint64{
			batch.origin, batch.firstSeq, uint64(batch.totalBytes), uint64(batch.dueMs), warned,
			uint64(len(batch.data)),
		} {
			put(binary.LittleEndian.AppendUint64(nil, v))
		}
		put(batch.data)
	}

	// A frozen state is serialized only once unless a virtual file reads it, so the batches can be released now.
	// They would otherwise stay in memory until the end of the snapshot, even after their values were overwritten.
	if c, ok := w.(viewProgressWriter); ok && c.view.file == nil {
		clear(s.partialBatches)
	}

	if err != nil {
		return written, err
	}
	n, err := s.Snapshot.WriteTo(w)
	return written + n, err
}

// writeSnapshot writes the header and the state to w, and completes the snapshot file. After an error, it aborts the
// file.
func writeSnapshot(w *wal.SnapWriter, header []byte, state Snapshot) (info wal.SnapInfo, err error) {
	if _, err = w.Write(header); err == nil {
		_, err = state.WriteTo(w)
	}
	if err == nil {
		info, err = w.Finish()
	}
	if err != nil {
		_ = w.Abort() // the error that matters is the first
	}
	return info, err
}

// restoreGroup loads into sm the snapshot from which the group's log continues. A group of a new cluster starts from
// its InitialState instead, or from an empty state at index 1, which has no snapshot file.
func (n *Node) restoreGroup(id uint32, sm StateMachine) (m *pb.SnapshotMetadata, s restoredState, err error) {
	snap, err := n.store.log.Storage(id).Snapshot()
	if err != nil {
		return nil, s, fmt.Errorf("group %d: %w", id, err)
	}
	m = snap.GetMetadata()
	if initial := n.bootstrapper.initialStates[id]; initial != nil {
		initial.Commit()
		return m, restoredState{lastEntryMs: initial.UnixMs}, nil
	}
	if m.GetIndex() <= bootstrapIndex {
		return m, s, nil
	}
	info, ok := n.store.snaps.Find(id, m.GetTerm(), m.GetIndex())
	if !ok {
		return nil, s, fmt.Errorf("group %d: %w", id,
			n.store.unusableSnapshotError(wal.SnapFile(n.cfg.Dir, id, m.GetTerm(), m.GetIndex())))
	}
	s, err = n.store.readSnapshot(info, sm)
	if err != nil {
		return nil, s, fmt.Errorf("group %d: restore snapshot %d: %w", id, m.GetIndex(), err)
	}
	s.commit()
	return m, s, nil
}

// restoredState is a group's state as decoded from a snapshot, until the group switches to that state.
type restoredState struct {
	lastEntryMs    int64
	partialBatches []partialBatch
	commit         func() // switches the state machine
}

// readState decodes the contents of a snapshot into a new state, which sm does not use until the caller calls s.commit.
// path only names the snapshot in errors.
func readState(r io.Reader, path string, sm StateMachine) (s restoredState, err error) {
	if s.lastEntryMs, s.partialBatches, err = readStateStart(r, path); err != nil {
		return s, err
	}
	s.commit, err = sm.Restore(r)
	if err == nil {
		_, err = io.Copy(io.Discard, r) // up to the trailer, which proves the file complete
	}
	return s, err
}

// readStateStart reads the part of a snapshot that precedes the state machine's data: the time of the last entry, and
// the fragments of incomplete large batches.
func readStateStart(r io.Reader, path string) (unixMs int64, list []partialBatch, err error) {
	unixMs, version, err := readStateHeader(r)
	if err != nil {
		return 0, nil, fmt.Errorf("%s: %w", path, err)
	}
	switch version {
	case snapshotVersion:
	case fragmentsSnapshotVersion:
		if list, err = readPartialBatches(r); err != nil {
			return 0, nil, fmt.Errorf("%s: unfinished batches: %w", path, err)
		}
	default:
		return 0, nil, fmt.Errorf("%s: version %d requires a newer version of Foxtail", path, version)
	}
	return unixMs, list, nil
}

// readStateHeader reads the header of a snapshot's payload: the time of the last entry, and the format version of the
// data after the header.
func readStateHeader(r io.Reader) (unixMs int64, version byte, err error) {
	h := make([]byte, snapshotHeaderSize)
	if _, err := io.ReadFull(r, h); err != nil {
		return 0, 0, fmt.Errorf("header: %w", err)
	}
	return int64(binary.LittleEndian.Uint64(h[1:])), h[0], nil
}

// readPartialBatches reads the incomplete batches at the start of a snapshot. groupSnapshot.WriteTo shows their layout.
func readPartialBatches(r io.Reader) (list []partialBatch, err error) {
	count := make([]byte, 4)
	_, err = io.ReadFull(r, count)
	for range binary.LittleEndian.Uint32(count) {
		header := make([]byte, partialBatchFields*8)
		if _, err = io.ReadFull(r, header); err != nil {
			return nil, err
		}
		f := binread.Reader{Rest: header}
		batch := partialBatch{
			origin: f.Uint64(), firstSeq: f.Uint64(), totalBytes: int(f.Uint64()), dueMs: int64(f.Uint64()),
			hasTimedOutOnce: f.Uint64() != 0,
		}
		size := f.Uint64()
		if batch.totalBytes < 0 || batch.totalBytes > proposalBytesMax || size > uint64(batch.totalBytes) {
			return nil, errors.New("impossible sizes")
		}
		batch.data = unclearedBytes(batch.totalBytes)[:size]
		if _, err = io.ReadFull(r, batch.data); err != nil {
			return nil, err
		}
		list = append(list, batch)
	}
	return list, err
}
