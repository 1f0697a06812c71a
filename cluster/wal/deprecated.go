package wal

import (
	"fmt"
	"slices"
)

// This file keeps names that version 0.1 exported, so that programs that use them still compile.

// Groups returns the numbers of the log's groups in ascending order.
//
// Deprecated: Use the field Groups of [Recovered].
func (l *Log) Groups() []uint32 {
	return slices.DeleteFunc(slices.Clone(l.ids), func(id uint32) bool { return id == NodeMeta })
}

// Holder returns a group whose entries prevent the deletion of the oldest segment, and the total size of all segments.
// The boolean is false if there is no such group, or only one segment.
//
// Deprecated: Use [Log.Stats] for the size.
func (l *Log) Holder() (group uint32, diskBytes int64, ok bool) {
	for _, id := range l.ids {
		if len(l.segs) > 1 && l.groups[id].livesIn(l.segs[0].seq) {
			return id, l.diskBytes(), true
		}
	}
	return 0, l.diskBytes(), false
}

// Failed returns the error after which the log accepts no more writes, or nil.
//
// Deprecated: Use the errors that the writes return.
func (l *Log) Failed() error { return l.failed }

// RemoveGroup writes a record that removes a group with its entries, state and metadata.
//
// Deprecated: Use [Log.Compact] to free the entries of a group.
func (l *Log) RemoveGroup(group uint32) error {
	l.Wait()
	g := l.groups[group]
	if g == nil {
		return nil
	}
	if err := l.writeOne(&header{kind: kindRemove, group: group}, nil); err != nil {
		return err
	}
	l.removeGroup(g)
	return l.moveForward()
}

// Newest returns the group's snapshot with the highest index.
//
// Deprecated: Use the last element of [SnapStore.List].
func (st *SnapStore) Newest(group uint32) (SnapInfo, bool) {
	list := st.List(group)
	if len(list) == 0 {
		return SnapInfo{}, false
	}
	return list[len(list)-1], true
}

// Remove removes one snapshot.
//
// Deprecated: Use [SnapStore.Prune].
func (st *SnapStore) Remove(info SnapInfo) error {
	return st.removeIf(func(i *SnapInfo) bool { return i.Path == info.Path })
}

// Verify checks every block of a snapshot.
//
// Deprecated: Use [SnapStore.Open], whose reader checks each block.
func (st *SnapStore) Verify(info SnapInfo) error {
	f, err := st.fs.OpenRead(info.Path)
	if err != nil {
		return fmt.Errorf("wal: open a snapshot: %w", err)
	}
	defer f.Close()
	_, err = verifySnap(f, info.Path)
	return err
}

// Offset returns the number of bytes that were received.
//
// Deprecated: Use the results of [SnapReceiver.Write].
func (r *SnapReceiver) Offset() int64 { return r.off }

// StartAppend is an asynchronous Append, followed by Sync if sync is true. Call the returned run function on any
// goroutine, and then the done function on the log's goroutine. All errors are returned by done.
//
// Deprecated: Use [Log.StartWrite].
func (l *Log) StartAppend(updates []Update, sync bool) (run func(), done func() error, err error) {
	w := l.StartWrite(slices.Clone(updates), sync)
	return w.Run, w.Finish, nil
}
