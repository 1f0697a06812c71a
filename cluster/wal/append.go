package wal

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
)

// Append writes the updates of several groups with one write. They are durable after
// the next Sync. The log keeps the entries in memory: neither they nor the bytes they
// point to may change afterwards.
//
// If the error matches ErrNoSpace, the disk is full, and none of the updates is in the log. After a *FatalError, the
// node must stop.
func (l *Log) Append(updates []Update) error {
	l.Wait()
	if l.failed != nil {
		return l.failed
	}

	size, urgent, err := l.measure(updates)
	if err == nil {
		err = l.regainSpace()
	}
	if err != nil || size == 0 {
		return err
	}

	// An in-memory log has no file system.
	if l.fs != nil {
		if err := l.writeUpdates(updates, size, urgent); err != nil {
			return err
		}
	}
	l.rememberUpdates(updates)
	return nil
}

func (l *Log) writeUpdates(updates []Update, size int64, urgent bool) error {
	l.places = l.places[:0]
	return l.write(size, urgent, func() {
		for i := range updates {
			l.putUpdate(&updates[i])
		}
	})
}

// rememberUpdates applies the updates that were just written to the groups in memory.
func (l *Log) rememberUpdates(updates []Update) {
	l.stats.Appends++
	places := l.places
	for i := range updates {
		places = l.remember(&updates[i], places)
	}
	if l.fs != nil && l.tailBytes > l.tailLimit {
		l.shrinkTails()
	}
}

// measure returns the size of a batch's records, and checks that its entries continue the log. A batch without entries
// is urgent, which means that it may use the space of Options.ReserveBytes.
func (l *Log) measure(updates []Update) (size int64, urgent bool, err error) {
	urgent = true
	for i := range updates {
		u := &updates[i]
		if u.Remove || u.Snapshot != nil || u.HardState != nil {
			size += u.stateSize()
		}
		if len(u.Entries) > 0 {
			urgent = false
			l.checkFollows(updates[:i+1])
		}
		for _, e := range u.Entries {
			n := int64(len(e.GetData()))
			if n > maxEntryBytes {
				return 0, false, fmt.Errorf("%w: entry %d of group %d has %d bytes", ErrTooBig, e.GetIndex(), u.Group, n)
			}
			size += recordSize(n)
		}
	}
	if size > maxBatchBytes {
		return 0, false, fmt.Errorf("%w: %d bytes", ErrTooBig, size)
	}
	return size, urgent, nil
}

// stateSize returns the size of the records that are not entries.
func (u *Update) stateSize() (size int64) {
	if u.Remove {
		size += recordSize(0)
	}
	if u.Snapshot != nil {
		size += recordSize(int64(confSize(u.Snapshot.GetConfState())))
	}
	if u.HardState != nil {
		size += recordSize(8)
	}
	return size
}

// checkFollows panics unless the entries of the last update are consecutive, and continue the group's log as it will
// be after the earlier updates.
func (l *Log) checkFollows(updates []Update) {
	u := &updates[len(updates)-1]
	var base, last uint64
	if g := l.groups[u.Group]; g != nil {
		base, last = g.base, g.last
	}
	for i := range updates {
		earlier := &updates[i]
		if earlier.Group != u.Group {
			continue
		}
		if earlier.Snapshot != nil {
			base = earlier.Snapshot.GetIndex()
			last = base
		}
		if n := len(earlier.Entries); n > 0 && earlier != u && !earlier.moved {
			last = earlier.Entries[n-1].GetIndex()
		}
	}

	for i, e := range u.Entries[1:] {
		want := u.Entries[0].GetIndex() + 1 + uint64(i)
		if e.GetIndex() != want {
			panic(fmt.Sprintf("wal: group %d: entry %d where %d was expected", u.Group, e.GetIndex(), want))
		}
	}
	if first := u.Entries[0].GetIndex(); first <= base || first > last+1 {
		panic(fmt.Sprintf("wal: group %d: entry %d does not follow a log of (%d, %d]", u.Group, first, base, last))
	}
}

// putUpdate encodes one group's records.
func (l *Log) putUpdate(u *Update) {
	if u.Remove {
		l.put(&header{kind: kindRemove, group: u.Group}, nil)
	}
	if m := u.Snapshot; m != nil {
		// A sub of 1 marks a snapshot that replaces the group's log.
		h := header{kind: kindSnapshot, sub: 1, group: u.Group, term: m.GetTerm(), index: m.GetIndex()}
		l.put(&h, encodeConf(nil, m.GetConfState()))
	}
	for _, e := range u.Entries {
		h := header{kind: kindEntry, sub: uint16(e.GetType()), group: u.Group, term: e.GetTerm(), index: e.GetIndex()}
		if u.moved {
			h.kind = kindMoved
		}
		off := l.put(&h, e.GetData())
		// The location is kept for remember, which runs once the write has succeeded. Records are aligned to 8 bytes.
		l.places = append(l.places, loc{seq: uint32(l.w.seg.seq), off8: uint32(off / 8), size: uint32(len(e.GetData()))})
	}
	if hs := u.HardState; hs != nil {
		h := header{kind: kindHardState, group: u.Group, term: hs.GetTerm(), index: hs.GetCommit()}
		binary.LittleEndian.PutUint64(l.vote[:], hs.GetVote())
		l.put(&h, l.vote[:])
	}
}

// remember applies one update to its group in memory. places lists the disk locations of the entries of u, followed by
// the locations for the later updates of the batch. remember returns the locations for the later updates.
func (l *Log) remember(u *Update, places []loc) []loc {
	if g := l.groups[u.Group]; u.Remove && g != nil {
		l.removeGroup(g)
	}
	if u.Snapshot == nil && len(u.Entries) == 0 && u.HardState == nil {
		return places // an empty update writes no record, so it must not create the group
	}

	g := l.groupOf(u.Group)
	if m := u.Snapshot; m != nil {
		// A snapshot in an update replaces all of the group's entries.
		l.installed(g, metaOf(m), true)
	}

	for _, e := range u.Entries {
		at := loc{size: uint32(len(e.GetData()))}
		if l.fs != nil {
			at, places = places[0], places[1:]
		}
		if u.moved {
			l.move(g, e.GetIndex(), e.GetTerm(), at)
			l.stats.Moved++
			continue
		}
		l.place(g, e.GetIndex(), e.GetTerm(), at)
		l.tailBytes += g.tail.push(e)
	}

	if hs := u.HardState; hs != nil {
		g.hard = hardState{term: hs.GetTerm(), vote: hs.GetVote(), commit: hs.GetCommit()}
	}
	return places
}

// LimitTail sets how many bytes of the newest entries are kept in memory, up to
// Options.TailBytes. Older ones are read from the disk.
func (l *Log) LimitTail(bytes int64) {
	l.tailLimit = min(bytes, l.opt.TailBytes)
}

// shrinkTails evicts cached entries, starting with the group that caches the most bytes, until an eighth of the cache
// limit is free. Each group keeps its newest entry, which is applied soon and may be slow to read back.
func (l *Log) shrinkTails() {
	want := l.tailLimit / 8 * 7
	for l.tailBytes > want {
		var most *group
		for _, id := range l.ids {
			if g := l.groups[id]; g.tail.len() > 1 && (most == nil || g.tail.bytes > most.tail.bytes) {
				most = g
			}
		}
		if most == nil {
			return
		}
		// After the group has lost half of its cache, the largest group is chosen again.
		stop := max(most.tail.bytes/2, 1)
		for most.tail.len() > 1 && most.tail.bytes >= stop && l.tailBytes > want {
			l.tailBytes -= most.tail.pop()
		}
	}
}

// SetSnapshot records that a snapshot of the state after entry m.Index is in
// the store. The group's entries stay until Compact.
func (l *Log) SetSnapshot(group uint32, m *raftpb.SnapshotMetadata) error {
	l.Wait()
	g := l.Storage(group).group()
	h := g.snapshotRecord(group, m)
	if err := l.writeOne(&h, encodeConf(nil, m.GetConfState())); err != nil {
		return err
	}
	l.installed(g, metaOf(m), false)
	return nil
}

// snapshotRecord returns the record header for a locally taken snapshot. It panics if the snapshot's index and term do
// not match the group's log.
func (g *group) snapshotRecord(id uint32, m *raftpb.SnapshotMetadata) header {
	t, ok := g.term(m.GetIndex())
	hasOtherTerm := ok && t != m.GetTerm()
	if g.id != id || m.GetIndex() > g.last || hasOtherTerm {
		panic(fmt.Sprintf("wal: group %d: snapshot (%d, term %d) is not of a log up to %d", id, m.GetIndex(),
			m.GetTerm(), g.last))
	}
	return header{kind: kindSnapshot, group: id, term: m.GetTerm(), index: m.GetIndex()}
}

// compactRecord returns the header that drops the entries up to index, or false if they are dropped already.
func (g *group) compactRecord(index, snapIndex uint64) (h header, needed bool) {
	if index <= g.base {
		return h, false
	}
	term, ok := g.term(index)
	if !ok || index > snapIndex {
		panic(fmt.Sprintf("wal: group %d: compact to %d of a log of (%d, %d], snapshot %d", g.id, index, g.base, g.last,
			snapIndex))
	}
	return header{kind: kindCompact, group: g.id, term: term, index: index}, true
}

// Compact drops a group's entries up to index, which the last snapshot must
// cover. The disk space comes back after a later Sync.
func (l *Log) Compact(group uint32, index uint64) error {
	l.Wait()
	g := l.Storage(group).group()
	h, needed := g.compactRecord(index, g.snap.index)
	if !needed {
		return nil
	}
	if err := l.writeOne(&h, nil); err != nil {
		return err
	}
	l.compact(g, index, h.term)
	return l.moveForward()
}

// SetMeta stores a few opaque bytes for a group (or for NodeMeta).
func (l *Log) SetMeta(group uint32, data []byte) error {
	if len(data) > maxMetaBytes {
		return fmt.Errorf("%w: metadata of %d bytes", ErrTooBig, len(data))
	}
	h := header{kind: kindMeta, group: group}
	if err := l.writeOne(&h, data); err != nil {
		return err
	}
	l.groupOf(group).meta = append([]byte(nil), data...)
	return nil
}

// writeOne writes a single record without syncing. On a full disk, it may use the space of Options.ReserveBytes.
func (l *Log) writeOne(h *header, payload []byte) error {
	l.Wait()
	if l.failed != nil {
		return l.failed
	}
	if l.fs == nil {
		return nil
	}
	return l.write(recordSize(int64(len(payload))), true, func() { l.put(h, payload) })
}
