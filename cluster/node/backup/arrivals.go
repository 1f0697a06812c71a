package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// Moving data leaves its source at a time of the source's clock, and arrives at a time of the destination's clock. If
// both shards are restored separately to a time between the two, neither shard has the data, or both shards have it if
// the source's clock was ahead. Only the destination's log has both times, so the destination's restore refuses.

// requireNoArrival returns an error if a single shard is restored to a time at which the shard was taking data over,
// unless --allow-partial accepts that.
func (p *plan) requireNoArrival(ctx context.Context) error {
	if !p.isAlone || p.nodeDir != "" || p.at.unixMs == 0 {
		return nil
	}

	h := p.shards[0]
	beganMs, found, err := findArrivalAround(ctx, p.from, h, p.at.unixMs)
	if err != nil || !found {
		return err
	}
	cause := fmt.Errorf("KEYS MAY BE MISSING OR REPEATED, because data was moving to shard %d, and by the clocks of "+
		"the two shards, neither shard or both had that data. Restore all shards together, or each shard with --at %q, "+
		"which is just before the handover", h.shard(), showTime(beganMs-1))
	return p.deviate(cause, "the data that the shard had by its own clock")
}

// findArrivalAround looks for the moves to the shard of h whose handover spans a time, and returns when the earliest
// such handover began. It skips corrupted and missing files, because a restore must not fail for entries that it does
// not apply.
func findArrivalAround(ctx context.Context, from Store, h *history, atMs int64) (beganMs int64, found bool, err error) {
	beganMs = atMs
	examine := func(e *pb.Entry) error {
		batch, err := cluster.WholeBatch(e)
		if err != nil || len(batch) == 0 {
			return err
		}
		leftMs, isArrival := engine.ReadArrival(batch)
		arrivedMs := cluster.EntryTime(e)
		if isArrival && min(leftMs, arrivedMs) <= atMs && atMs < max(leftMs, arrivedMs) {
			beganMs = min(beganMs, leftMs, arrivedMs)
			found = true
		}
		return nil
	}

	for i := range h.logs {
		f := &h.logs[i]
		if f.toMs < atMs-clockErrorMs || f.fromMs > atMs+clockErrorMs {
			continue
		}
		err := readLog(ctx, from, f, examine)
		if err != nil && !wal.IsDamage(err) && !errors.Is(err, fs.ErrNotExist) {
			return 0, false, err
		}
	}
	return beganMs, found, nil
}
