package backup

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// oldArchive returns the file listing of a large archive: log files of one entry each, with a marker file for each.
// After every perSpan log files, an entry is missing and a snapshot follows. One long log file of an earlier term
// precedes the last span, and overlaps it.
func oldArchive(spans, perSpan int) (stored []Stored) {
	add := func(f file) {
		f.cluster = "0123456789ab"
		f.toMs = int64(f.last.Index)
		stored = append(stored, Stored{Name: f.name()})
	}

	at := wal.End{Term: 2, Index: 1}
	for range spans {
		at.Index++
		add(file{last: at})
		for range perSpan {
			before := at
			at.Index++
			add(file{before: before, last: at})
			add(file{isMark: true, last: at})
		}
	}

	add(file{before: wal.End{Term: 1, Index: at.Index - uint64(perSpan) - 1}, last: wal.End{Term: 1, Index: at.Index}})
	return stored
}

func userTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano())
}

// Planning a restore must take linear time. The limit is relative to the time for parsing the file names, which is
// linear, so that the test suits any machine.
func TestPlanningTakesTimeInProportionToTheFiles(t *testing.T) {
	tier.Medium(t)
	for _, shape := range []struct{ spans, perSpan int }{{1, 40_000}, {10_000, 4}} {
		stored := oldArchive(shape.spans, shape.perSpan)
		began := userTime(t)
		h := histories(stored)[0]
		parsing := userTime(t) - began

		spans := h.spans()
		for _, s := range spans {
			if len(s.logs) != shape.perSpan || h.coveredMs(s) != int64(s.end.Index) {
				t.Fatalf("%+v: the span to entry %d has %d files, until %d", shape, s.end.Index, len(s.logs), h.coveredMs(s))
			}
		}
		planning := userTime(t) - began - parsing

		if len(spans) != shape.spans || planning > 2*parsing {
			t.Errorf("%+v: finding %d spans took %v, and parsing the names %v", shape, len(spans), planning, parsing)
		}
	}
}

// lockedStore refuses to remove files, like a bucket with an object lock.
type lockedStore struct {
	Store
	refusals int
}

func (s *lockedStore) Remove(context.Context, string) error {
	s.refusals++
	return errKept
}

// The archive of a new leader copies nothing while it removes the marker files of earlier leaders. If the store refuses
// removals, the archive must therefore give up after the first refusal.
func TestProtectedMarkerFilesCostOneRequest(t *testing.T) {
	h := histories(oldArchive(1, 100))[0]
	to := &lockedStore{Store: dirStore{t.TempDir()}}

	err := writeMark(t.Context(), to, newMark(h.cluster, h.spans()[0].end, time.Now(), "node"), h.marks)
	if err != nil || to.refusals != 1 {
		t.Errorf("%d removals were tried, want 1; error: %v", to.refusals, err)
	}
}
