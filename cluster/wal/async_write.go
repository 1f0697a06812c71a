package wal

import (
	"errors"
	"fmt"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// Write is a change of the log in three steps, so that the log's goroutine need not wait for the disk:
//
//	w := log.StartWrite(updates, true)
//	w.Run()            // on any goroutine: all calls of the disk
//	err := w.Finish()  // on the log's goroutine: the change in memory
//
// A log has one Write at a time. Until Finish, the log can be read and shows the state before the Write. Any method
// that changes the log first completes the Write, and so waits for the disk.
type Write struct {
	l      *Log
	sync   bool
	isOpen bool // between Start and Finish

	updates []Update // the updates to append; nil for other kinds of Write
	size    int64
	urgent  bool

	// For a Write that is not an append, records writes to the disk, and remember, which may be nil, then updates the
	// log in memory.
	records  func() error
	remember func()

	// Run changes the log's list of segments and its counters. Readers use these copies meanwhile.
	segs  []*segment
	stats Stats

	mu     sync.Mutex // held while Run works
	hasRun bool
	err    error
}

func (l *Log) start(sync bool) *Write {
	l.Wait()
	w := &l.pending
	w.segs, w.stats = l.segs, l.Stats()
	w.l, w.sync, w.isOpen, w.hasRun, w.err = l, sync, true, l.failed != nil, l.failed
	w.updates, w.size, w.records, w.remember = nil, 0, nil, nil
	return w
}

// StartWrite returns a Write that appends the updates, and then syncs the log if sync is true. The updates must not
// change until Finish.
func (l *Log) StartWrite(updates []Update, sync bool) *Write {
	w := l.start(sync)
	if w.err == nil {
		w.updates = updates
		w.size, w.urgent, w.err = l.measure(updates)
		w.hasRun = w.err != nil || !l.hasDiskWork(w.size, sync) || l.fs == nil
	}
	return w
}

// hasDiskWork reports whether a Write of size bytes has anything to do: append records, deal with a full disk, or
// sync earlier records.
func (l *Log) hasDiskWork(size int64, sync bool) bool {
	if size != 0 || l.isLow {
		return true
	}
	return sync && l.unsynced()
}

// NeedsMark reports whether StartMark would write a record.
func (l *Log) NeedsMark() bool { return !l.pending.isOpen && l.needsMark() }

// StartMark returns a Write that records how much of the log is durable.
func (l *Log) StartMark() *Write {
	w := l.start(false)
	w.records = l.mark
	return w
}

// StartProbe returns a Write that writes and syncs an empty record, to test whether the disk works.
func (l *Log) StartProbe() *Write {
	w := l.start(true)
	w.records = l.writeMark
	w.hasRun = w.hasRun || l.fs == nil
	return w
}

// StartCut returns a Write that records a snapshot, compacts the group's log up to index, and syncs. The caller should
// then call StartMove, so that old segments can be freed.
func (l *Log) StartCut(group uint32, m *raftpb.SnapshotMetadata, index uint64) *Write {
	w := l.start(true)
	g := l.Storage(group).group()
	snapshot, conf := g.snapshotRecord(group, m), encodeConf(nil, m.GetConfState())
	compaction, compacts := g.compactRecord(index, m.GetIndex())
	w.records = func() error {
		// The write is urgent, so it may use the reserved space of a full disk.
		return l.write(recordSize(int64(len(conf)))+recordSize(0), true, func() {
			l.put(&snapshot, conf)
			if compacts {
				l.put(&compaction, nil)
			}
		})
	}
	w.remember = func() {
		// The node's own snapshot does not replace the group's entries.
		l.installed(g, metaOf(m), false)
		if compacts {
			l.compact(g, index, compaction.term)
		}
	}
	// An in-memory log leaves nothing for Run to do.
	w.hasRun = w.hasRun || l.fs == nil
	return w
}

// StartMeta returns a Write that stores a group's metadata and syncs. Once the record is durable, Run invokes the
// callback, which can write a file that belongs with the metadata. REQUIRES: the log is on disk.
func (l *Log) StartMeta(group uint32, data []byte, also func()) *Write {
	w := l.start(true)
	w.records = func() error {
		if len(data) > maxMetaBytes {
			return fmt.Errorf("%w: metadata of %d bytes", ErrTooBig, len(data))
		}
		h := header{kind: kindMeta, group: group}
		// The write is urgent, so it may use the reserved space of a full disk.
		err := l.write(recordSize(int64(len(data))), true, func() { l.put(&h, data) })
		if err == nil {
			err = l.sync()
		}
		if err == nil {
			also()
		}
		return err
	}
	w.remember = func() { l.groupOf(group).meta = data }
	return w
}

// StartMove returns a Write that copies entries to the end of the log and syncs, if only a few entries prevent the
// deletion of the oldest segment (relocate.go). There may be nothing to copy. ErrNoSpace from Finish is harmless,
// because the copy only serves to free space.
func (l *Log) StartMove() *Write {
	l.Wait()
	updates, err := l.updatesToMove()
	w := l.StartWrite(updates, true)
	if err != nil {
		w.hasRun, w.err = true, err
	}
	return w
}

// NeedsDisk reports whether Run will perform disk I/O. It must be called before Run.
func (w *Write) NeedsDisk() bool { return !w.hasRun }

// Syncs reports whether the Write ends with a sync, which also takes place if the disk is full.
func (w *Write) Syncs() bool { return w.sync }

// Bytes returns the size of an append's records.
func (w *Write) Bytes() int64 { return w.size }

// Run performs the Write's disk I/O, and may be called on any goroutine. A second call only waits for the first.
func (w *Write) Run() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasRun {
		return
	}

	l := w.l
	w.hasRun = true
	// w.records is nil if the Write consists of updates, as in an append or a move.
	if w.records != nil {
		w.err = w.records()
	} else if w.err = l.regainSpace(); w.err == nil && w.size > 0 {
		w.err = l.writeUpdates(w.updates, w.size, w.urgent)
	}

	// A full disk rejects only this Write's records. The earlier records must still become durable.
	if w.sync && (w.err == nil || errors.Is(w.err, ErrNoSpace)) {
		if err := l.sync(); err != nil {
			w.err = err
		}
	}
}

// Finish completes the disk I/O, calling Run if necessary, and then applies the change to the log in memory. It
// returns the same errors as Append and Sync.
func (w *Write) Finish() error {
	if !w.isOpen {
		return w.err
	}

	w.Run()
	l := w.l
	w.isOpen = false

	switch {
	case w.err != nil:
	case w.remember != nil:
		w.remember()
	case w.size > 0:
		l.rememberUpdates(w.updates)
	}
	w.updates, w.segs = nil, nil

	// Old segments may be deleted only when the records that make them unnecessary are durable (W4).
	hasSyncedDisk := w.err == nil && w.sync && l.fs != nil
	if hasSyncedDisk && l.reclaim && !l.unsynced() {
		w.err = l.release()
	}
	return w.err
}

// Wait completes the Write that is under way, if there is one. Its Finish still returns its error.
func (l *Log) Wait() {
	if l.pending.isOpen {
		_ = l.pending.Finish()
	}
}

// readable returns the segments from which entries may be read.
func (l *Log) readable() []*segment {
	if l.pending.isOpen {
		return l.pending.segs
	}
	return l.segs
}
