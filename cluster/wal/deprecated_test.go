package wal

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestDeprecatedMethodsStillWork(t *testing.T) {
	fs := NewMemFS()
	l, _, err := Open(fs, "log", Options{})
	must(t, err)
	for _, id := range []uint32{7, NodeMeta, 2} {
		must(t, l.SetMeta(id, []byte("meta")))
	}
	if got := l.Groups(); !slices.Equal(got, []uint32{2, 7}) {
		t.Errorf("groups %v, want 2 and 7", got)
	}
	if _, size, ok := l.Holder(); ok || size != l.Stats().DiskBytes {
		t.Errorf("a single segment has a holder (%v), or the wrong size %d", ok, size)
	}
	run, done, err := l.StartAppend([]Update{{Group: 2, Entries: []*raftpb.Entry{entry(1, 1, "a")}}}, true)
	must(t, err)
	run()
	must(t, done())
	if last, err := l.Storage(2).LastIndex(); last != 1 || err != nil || l.Unsynced() {
		t.Errorf("after a synced append: last index %d, %v, unsynced %v", last, err, l.Unsynced())
	}
	must(t, l.Close())

	st, _, err := OpenSnaps(fs, "snapshots", counter())
	must(t, err)
	older, _ := writeSnap(t, st, 1, 1, 5, 10)
	newer, _ := writeSnap(t, st, 1, 1, 9, 10)
	for _, want := range []SnapInfo{newer, older} {
		got, ok := st.Newest(1)
		if !ok || got.Path != want.Path {
			t.Fatalf("the newest snapshot is %q, want %q", got.Path, want.Path)
		}
		must(t, st.Verify(got))
		must(t, st.Remove(got))
	}
	if _, ok := st.Newest(1); ok || st.Verify(older) == nil {
		t.Error("a removed snapshot still exists")
	}
}
