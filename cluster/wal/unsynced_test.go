package wal

import (
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// With NewUnsynced, killing the process acts like a power loss. Synced entries must survive, and unsynced entries must
// sometimes be lost.
func TestUnsyncedLosesWhatWasNotSynced(t *testing.T) {
	lost := 0
	for range 30 {
		disk := NewMemFS()
		l, _, err := Open(NewUnsynced(disk), "d", Options{SegmentBytes: 64 << 10, ExtendBytes: 8 << 10})
		must(t, err)
		n := uint64(0)
		add := func() {
			n++
			must(t, l.Append([]Update{{Group: 1, Entries: []*raftpb.Entry{entry(n, 1, "value")}}}))
		}
		for range 20 {
			add()
			must(t, l.Sync())
		}
		for range 5 {
			add()
		}
		if last, _ := l.Storage(1).LastIndex(); last != 25 {
			t.Fatalf("the process itself sees %d entries", last)
		}
		disk.Kill()
		l, _, err = Open(disk, "d", Options{})
		must(t, err)
		last, _ := l.Storage(1).LastIndex()
		if last < 20 || last > 25 {
			t.Fatalf("after the kill there are %d entries", last)
		}
		lost += 25 - int(last)
		must(t, l.Close())
	}
	if lost == 0 {
		t.Error("nothing was ever lost")
	}
}

// Reads must return the latest written data, whether that data is still buffered, was passed to the disk early, or was
// synced.
func TestUnsyncedFileReadsReturnWrittenData(t *testing.T) {
	u := NewUnsynced(NewMemFS())
	must(t, u.MkdirAll("d"))
	f, err := u.Create("d/f")
	must(t, err)
	want := make([]byte, 200)
	for i := range 300 {
		off, size := i*7%150, 1+i%50
		p := make([]byte, size)
		for k := range p {
			p[k] = byte(i)
		}
		copy(want[off:], p)
		if _, err := f.WriteAt(p, int64(off)); err != nil {
			t.Fatal(err)
		}
		if i%37 == 0 {
			must(t, f.Sync())
		}
		again, err := u.OpenRead("d/f")
		must(t, err)
		from := i % 60
		got := make([]byte, 100)
		n, _ := again.ReadAt(got, int64(from))
		if string(got[:n]) != string(want[from:from+n]) {
			t.Fatalf("write %d: read %d bytes at %d: %v, want %v", i, n, from, got[:n], want[from:from+n])
		}
	}
}

// A large payload and its header are two writes that share a sector. If the payload reached the disk without the
// header, the log would find no unwritten sector (invariant W8 in doc.go), and would report a possible loss.
func TestUnsyncedKeepsSectorsWhole(t *testing.T) {
	const kills = 60
	alarms := 0
	for range kills {
		disk := NewMemFS()
		l, _, err := Open(NewUnsynced(disk), "d", Options{ExtendBytes: 2 * copyMax})
		must(t, err)
		must(t, l.Append([]Update{{Group: 1, Entries: []*raftpb.Entry{entry(1, 1, "synced")}}}))
		must(t, l.Sync())
		must(t, l.Append([]Update{{Group: 1, Entries: []*raftpb.Entry{entry(2, 1, strings.Repeat("x", copyMax+1))}}}))

		disk.Kill()
		l, recovered, err := Open(disk, "d", Options{})
		must(t, err)
		if len(recovered.Torn) > 0 {
			alarms++
		}
		must(t, l.Close())
	}
	if alarms > 0 {
		t.Errorf("the log reports a possible loss after %d of %d kills", alarms, kills)
	}
}
