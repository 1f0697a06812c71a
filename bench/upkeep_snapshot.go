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
// rewrites its AOF. REQUIRES: the servers are loaded.
func (u upkeep) compareSnapshots(ctx context.Context, all []contender) error {
	row := report.Row{Name: "longest SET during a snapshot", Unit: "ms"}
	for _, who := range all {
		if err := u.rest(ctx, all...); err != nil {
			return err
		}
		reads, writes, err := u.duringSnapshot(ctx, who.addr)
		if err != nil {
			return fmt.Errorf("%s: %w", who.name, err)
		}

		u.sample("GET during a snapshot", who.name, latencyMetrics(reads)...)
		u.sample("SET during a snapshot", who.name, latencyMetrics(writes)...)
		text := fmt.Sprintf("GET %s; SET %s", extremes(reads), extremes(writes))
		if who.name == redis {
			row.Theirs = redis + " " + text
		} else {
			row.Value = millis(writes.P(100))
			row.Ours = text
		}
	}
	u.row(row)
	return nil
}

func latencyMetrics(r load.Result) []metric {
	return []metric{{"p50", "ms", millis(r.P(50))}, {"p99.9", "ms", millis(r.P(99.9))}, {"max", "ms", millis(r.P(100))}}
}

// duringSnapshot starts a snapshot together with the load. The load must outlast the snapshot, because a server can
// also stall at the end, when it deletes the old files.
func (u upkeep) duringSnapshot(ctx context.Context, addr string) (reads, writes load.Result, err error) {
	getter := load.Open{Addr: addr, Clients: 4, Rate: victimRate, Command: load.Get(u.total), For: 2 * u.window}
	setter := getter
	setter.Rate = snapshotWriteRate
	setter.Command = load.Set(u.total, 64)

	var clients sync.WaitGroup
	var readErr, writeErr error
	clients.Go(func() { reads, readErr = getter.Run(ctx) })
	clients.Go(func() { writes, writeErr = setter.Run(ctx) })
	_, startErr := client.Ask(ctx, addr, nil, []string{"BGREWRITEAOF"})
	clients.Wait()

	running, infoErr := infoSum(ctx, "aof_rewrite_in_progress", addr)
	err = errors.Join(startErr, readErr, writeErr, infoErr)
	if err == nil && running > 0 {
		err = errors.New("the snapshot has outlasted the load")
	}
	return reads, writes, err
}
