package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The times in a log decrease only at RAFT TIME RESET, which an operator sends after a clock was ahead. The first entry
// with a time after the requested one may therefore have been written before the requested time. The later entries
// decide what a restore does at that entry:
//
//   - If the log returns to the requested time or an earlier one, the replay continues. But if the log has passed
//     through the requested time before the reset too, that time names two states, and is refused.
//   - If the log returns to a time between the requested one and that of the entry, or if the entry's time is still to
//     come, nothing shows when the entry was written. The requested time is refused.

// clockErrorMs is the error up to which a clock counts as right, as it does for the nodes.
const clockErrorMs = 60_000

// errWrongClock is the error for a time that does not identify one state.
var errWrongClock = errors.New("a clock was wrong")

// isFuture reports whether a time is so far ahead of this machine's clock that one of the two clocks is wrong.
func isFuture(unixMs int64) bool { return unixMs > time.Now().UnixMilli()+clockErrorMs }

// cutoff finds the entry before which the replay of a point in time ends.
type cutoff struct {
	at pointInTime
	// lowestAfter returns the lowest time of the entries after the given one, or math.MaxInt64 if it knows none.
	lowestAfter func(entry wal.End) (unixMs int64, err error)

	// doubt wraps errWrongClock if the state may not be the requested one, should the replay end here. While the replay
	// continues, doubt is set for the entries between a wrong time and the reset.
	doubt error
}

// includes reports whether the replay applies e. lastMs is the time of the entries before e. REQUIRES: includes was
// true for all those entries.
func (c *cutoff) includes(e *pb.Entry, lastMs int64) (bool, error) {
	unixMs := cluster.EntryTime(e)
	switch {
	case c.at.includes(e.GetIndex(), unixMs):
		if unixMs != 0 {
			c.doubt = nil
		}
		return true, nil
	case c.at.unixMs == 0:
		return false, nil
	case c.doubt != nil:
		return true, nil
	}

	lowestMs, err := c.lowestAfter(wal.End{Term: e.GetTerm(), Index: e.GetIndex()})
	if err != nil {
		return false, err
	}

	returns := lowestMs <= c.at.unixMs
	isAhead := lowestMs < unixMs-clockErrorMs || isFuture(unixMs) && !isFuture(c.at.unixMs)
	if returns || isAhead && lastMs < c.at.unixMs {
		c.doubt = fmt.Errorf("%w, so the state of %s is not known: entry %d has the time %s. "+
			"Give --at another time, or the number of an entry, which foxtail log shows",
			errWrongClock, c.at, e.GetIndex(), showTime(unixMs))
	}
	return returns && lastMs-clockErrorMs <= lowestMs, nil
}

// lowestTime returns the lowest time of the entries that read yields, or math.MaxInt64 if none has a time. A corrupted
// or missing file only ends the search, because a restore must not fail for entries that it does not apply.
func lowestTime(read func(each func(*pb.Entry) error) error) (int64, error) {
	lowestMs := int64(math.MaxInt64)
	err := read(func(e *pb.Entry) error {
		if unixMs := cluster.EntryTime(e); unixMs != 0 {
			lowestMs = min(lowestMs, unixMs)
		}
		return nil
	})
	if wal.IsDamage(err) || errors.Is(err, fs.ErrNotExist) {
		return lowestMs, nil
	}
	return lowestMs, err
}

// lowestTimeAfter implements cutoff.lowestAfter for a backup. It reads only the log file that has the next entry,
// because the names of the later files have their lowest times.
func (s *span) lowestTimeAfter(ctx context.Context, from Store, entry wal.End) (int64, error) {
	next := span{base: file{cluster: s.base.cluster, last: entry}}
	if i := slices.IndexFunc(s.logs, func(f file) bool { return f.last.Index > entry.Index }); i >= 0 {
		next.logs = s.logs[i : i+1]
	}
	lowestMs, err := lowestTime(func(each func(*pb.Entry) error) error { return next.entries(ctx, from, each) })

	for _, files := range [][]file{s.of.snapshots, s.of.logs} {
		for _, f := range files {
			if compareEnds(f.last, entry) > 0 && f.toMs != 0 {
				lowestMs = min(lowestMs, f.toMs)
			}
			if compareEnds(f.before, entry) >= 0 && f.fromMs != 0 {
				lowestMs = min(lowestMs, f.fromMs)
			}
		}
	}
	return lowestMs, err
}
