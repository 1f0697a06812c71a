package wal

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// quietLog is a log whose first segment is retained only by the entries 1 to 6 of group 0.
type quietLog struct {
	*Log
	t    *testing.T
	disk *MemFS
}

func newQuietLog(t *testing.T) *quietLog {
	q := &quietLog{t: t, disk: NewMemFS()}
	q.restart()
	for i := uint64(1); i <= 6; i++ {
		q.appendEntry(i, (i+1)/2)
	}
	for len(q.segs) < 3 {
		must(t, q.SetMeta(1, []byte(strings.Repeat("x", 200))))
	}
	must(t, q.Sync())
	return q
}

func (q *quietLog) restart() {
	q.t.Helper()
	q.disk.Kill()
	l, _, err := Open(q.disk, "d", smallOptions())
	must(q.t, err)
	q.Log = l
}

func (q *quietLog) appendEntry(index, term uint64) {
	e := entry(index, term, fmt.Sprintf("entry %d of term %d", index, term))
	must(q.t, q.Append([]Update{{Entries: []*raftpb.Entry{e}}}))
	must(q.t, q.Sync())
}

// interruptMove copies the entries to the active segment, and then restarts the log after a power loss in which only
// the copies up to the index last survive.
func (q *quietLog) interruptMove(last uint64) {
	must(q.t, q.moveForward())
	g := q.groups[0]
	firstLost := g.locs[last+1-g.have]
	must(q.t, q.active().file.Truncate(int64(firstLost.off8)*8))
	q.restart()
}

// cut compacts the entries up to index, and relocates the others.
func (q *quietLog) cut(index uint64) {
	must(q.t, q.StartCut(0, snapAt(index, (index+1)/2, 1), index).Finish())
	must(q.t, q.StartMove().Finish())
}

// In each case, the segment with the original entries ends up deleted, so the replay finds those entries only as
// relocated copies.
func TestEntriesOfAnInterruptedRelocationAreReplayed(t *testing.T) {
	for name, proceed := range map[string]func(q *quietLog){
		"the relocation is repeated": func(q *quietLog) { must(q.t, q.StartMove().Finish()) },
		"some copies are compacted":  func(q *quietLog) { q.cut(2) },
		"all copies are compacted":   func(q *quietLog) { q.cut(3) },
		"a leader replaces the rest": func(q *quietLog) { q.appendEntry(4, 9) },
		"a leader replaces a copy":   func(q *quietLog) { q.appendEntry(3, 9) },
		"a leader replaces all":      func(q *quietLog) { q.appendEntry(1, 9) },
		"a second relocation ends earlier": func(q *quietLog) {
			q.interruptMove(1)
			q.appendEntry(4, 9)
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQuietLog(t)
			q.interruptMove(3)
			proceed(q)
			if q.segs[0].seq == 1 {
				t.Fatal("the first segment still exists")
			}
			want, err := observe(q.Log)
			must(t, err)
			wantBytes := q.groups[0].bytes

			q.restart()
			got, err := observe(q.Log)
			must(t, err)
			if bytes := q.groups[0].bytes; got != want || bytes != wantBytes {
				t.Errorf("the log has %d bytes:\n%swant %d bytes:\n%s", bytes, got, wantBytes, want)
			}
		})
	}
}
