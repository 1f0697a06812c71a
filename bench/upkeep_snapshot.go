package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// snapshotWriteRate is the number of SETs per second beside the GETs.
const snapshotWriteRate = 1000

// compareSnapshots measures GET and SET at fixed rates while the first server of each contender writes a snapshot, or
// rewrites its AOF. It reports the medians of the samples. REQUIRES: the servers are loaded.
func (u upkeep) compareSnapshots(ctx context.Context, all []contender) error {
	out, err := u.alternate(ctx, "snapshot", all, func(who contender) ([]metric, error) {
		if err := u.rest(ctx, all...); err != nil {
			return nil, err
		}
		reads, writes, err := u.duringSnapshot(ctx, who.addr)
		if err != nil {
			return nil, err
		}
		return append(latencyMetrics("GET ", reads), latencyMetrics("SET ", writes)...), nil
	})
	if err != nil {
		return err
	}

	row := report.Row{Name: "longest SET during a snapshot", Unit: "ms", Noise: out.noise}
	for _, who := range all {
		longestRead := report.Median(out.of(who, "GET max"))
		longestWrite := report.Median(out.of(who, "SET max"))
		text := fmt.Sprintf("longest SET %s, longest GET %s ms", report.Figure(longestWrite), report.Figure(longestRead))
		if who.name == redis {
			row.Theirs = redis + " " + text
		} else {
			row.Value = longestWrite
			row.Ours = text
		}
	}
	u.row(row)
	return nil
}

// latencyMetrics returns the quantiles of a sample, under names that begin with prefix.
func latencyMetrics(prefix string, r load.Result) []metric {
	return []metric{
		{prefix + "p50", "ms", millis(r.P(50))},
		{prefix + "p99.9", "ms", millis(r.P(99.9))},
		{prefix + "max", "ms", millis(r.P(100))},
	}
}

// duringSnapshot starts a snapshot together with the load.
func (u upkeep) duringSnapshot(ctx context.Context, addr string) (reads, writes load.Result, err error) {
	getter := u.reads(addr)
	getter.For = 2 * u.window
	setter := getter
	setter.Rate = snapshotWriteRate
	setter.Command = load.Set(u.total, 64)

	var clients sync.WaitGroup
	var readErr, writeErr error
	clients.Go(func() { reads, readErr = outlastSnapshot(ctx, getter) })
	clients.Go(func() { writes, writeErr = outlastSnapshot(ctx, setter) })
	_, startErr := client.Ask(ctx, addr, nil, []string{"BGREWRITEAOF"})
	clients.Wait()
	return reads, writes, errors.Join(startErr, readErr, writeErr)
}

// outlastSnapshot repeats a load until the server's snapshot has ended, because a server can also stall at the end,
// when it deletes the old files.
func outlastSnapshot(ctx context.Context, l load.Open) (sum load.Result, err error) {
	for {
		r, err := l.Run(ctx)
		if err != nil {
			return sum, err
		}
		sum.Add(r)

		running, err := infoSum(ctx, "aof_rewrite_in_progress", l.Addr)
		if err != nil || running == 0 {
			return sum, err
		}
	}
}
