package wal

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A directory that has reached its quota behaves like a full disk, and accepts writes again when the quota grows. Files
// that existed before NewQuota count toward the quota.
func TestExceededQuotaActsLikeFullDisk(t *testing.T) {
	opt := Options{SegmentBytes: 64 << 10, ExtendBytes: 8 << 10, ReserveBytes: 4 << 10}
	disk := NewMemFS()
	q, err := NewQuota(disk, "d", 256<<10)
	must(t, err)
	l, _, err := Open(q, "d", opt)
	must(t, err)
	n := uint64(0)
	fill := func() {
		t.Helper()
		for err = nil; err == nil; {
			n++
			if n > 2000 {
				t.Fatal("the quota holds nothing back")
			}
			err = l.Append([]Update{{Group: 1, Entries: []*raftpb.Entry{entry(n, 1, strings.Repeat("v", 300))}}})
		}
		n--
		if !errors.Is(err, ErrNoSpace) || disk.UsedBytes() > q.max {
			t.Fatalf("%v; %d bytes of %d are used", err, disk.UsedBytes(), q.max)
		}
	}
	fill()
	if used := disk.UsedBytes(); q.Used() != used {
		t.Errorf("the quota counts %d bytes, the disk %d", q.Used(), used)
	}
	must(t, l.Append([]Update{{Group: 1, HardState: hard(2, 1, 1)}})) // Votes still fit into the reserved space.
	first := n
	q.SetMax(384 << 10)
	fill()
	if n <= first {
		t.Fatal("a greater quota holds no more")
	}
	must(t, l.Sync())
	must(t, l.Close())

	q, err = NewQuota(disk, "d", 1)
	must(t, err)
	if used := disk.UsedBytes(); q.Used() != used {
		t.Errorf("reopened, the quota counts %d bytes, the disk %d", q.Used(), used)
	}
	q.SetMax(0)
	l, _, err = Open(q, "d", opt)
	must(t, err)
	if last, _ := l.Storage(1).LastIndex(); last != n {
		t.Errorf("last entry %d, want %d", last, n)
	}
	must(t, l.Close())
}

// Used is the sum of the files' sizes.
func (q *Quota) Used() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used
}
