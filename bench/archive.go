package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	archiveValueBytes = 1000
	archiveGoal       = 100 // MB/s, unless the disk is slower
)

// measureArchive measures how fast a leader's snapshot is copied to a directory on the same disk while clients write
// at full speed. It measures both foxtail backup and the archive directive.
func measureArchive(ctx context.Context, b *bench) (err error) {
	keys := 2 * b.keys
	dir, err := b.fleet.Dir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.fleet.Stop(), os.RemoveAll(dir)) }()
	disk, err := diskSpeed(filepath.Join(dir, "probe"), keys*archiveValueBytes/4)
	if err != nil {
		return err
	}
	b.row(report.Row{Name: "the disk alone, with a sync after 8 MB", Value: disk, Unit: "MB/s"})
	goal := atLeast(min(archiveGoal, disk), 0)

	data, backup, archive := filepath.Join(dir, "data"), filepath.Join(dir, "backup"), filepath.Join(dir, "archive")
	node, err := b.fleet.StartFoxtail(ctx, "--dir", data)
	if err != nil {
		return err
	}
	set := load.NewRequest("SET", "large:"+load.Key, strings.Repeat("x", archiveValueBytes))
	err = load.Each(ctx, node.Addr, keys, func(buf []byte, i int) []byte {
		return set.Append(buf, func() int { return i })
	})
	if err == nil { // a first backup copies the node's last snapshot, which must have all keys for this measurement
		_, err = client.Ask(ctx, node.Addr, nil, []string{"RAFT", "SNAPSHOT", "NOW"})
	}
	if err != nil {
		return err
	}

	err = b.snapshotUnderLoad(ctx, "foxtail backup", goal, node, backup, func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, b.fleet.Foxtail, "backup", "--from", node.Addr, backup).CombinedOutput()
		if err != nil {
			return fmt.Errorf("foxtail backup: %w: %s", err, out)
		}
		return nil
	})
	if err = errors.Join(err, b.fleet.Stop(), os.RemoveAll(backup)); err != nil {
		return err
	}

	// With the archive directive, the node starts the copy itself, so the callback has nothing to do.
	if node, err = b.fleet.StartFoxtail(ctx, "--dir", data, "--archive", archive); err != nil {
		return err
	}
	return b.snapshotUnderLoad(ctx, "--archive", goal, node, archive, func(context.Context) error { return nil })
}

// snapshotUnderLoad sends writes to node while its snapshot is copied to dir, and for some time afterwards. It reports
// the speed of the copy and its effect on write throughput. The callback begin runs concurrently, and may start the
// copy.
func (b *bench) snapshotUnderLoad(ctx context.Context, name string, goal report.Goal, node *server.Server, dir string,
	begin func(context.Context) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var writes atomic.Int64
	loaded, begun := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(loaded)
		set := b.cell("set", 16).Closed
		set.Addr, set.Requests = node.Addr, 20_000
		for ctx.Err() == nil {
			r, err := set.Run(ctx)
			writes.Add(r.Ops)
			if err != nil {
				stop(err)
			}
		}
	}()
	go func() {
		defer close(begun)
		if err := begin(ctx); err != nil {
			stop(err)
		}
	}()
	defer func() { stop(nil); <-loaded; <-begun }()

	// The first wait ends when the snapshot's file appears, and the second when the file is complete.
	asked, meter := time.Now(), server.Watch([]*server.Process{node.Process})
	if _, err := waitForSnapshot(ctx, dir, true); err != nil {
		return err
	}

	began, before := time.Now(), writes.Load()
	size, err := waitForSnapshot(ctx, dir, false)
	if err != nil {
		return err
	}
	making, took, during := began.Sub(asked), time.Since(began), writes.Load()

	// The writes continue without a copy, to provide the rate for comparison.
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(min(took, 10*b.reading)):
	}
	rateDuring := float64(during-before) / took.Seconds()
	rateAfter := float64(writes.Load()-during) / (time.Since(began) - took).Seconds()

	noise, err := meter.Stop()
	times := fmt.Sprintf("%d MB in %.1f s, after %.1f s for making it", size/1e6, took.Seconds(), making.Seconds())
	b.row(report.Row{Name: name + ": a snapshot of a busy leader", Goal: goal, Noise: noise.String(),
		Value: float64(size) / 1e6 / took.Seconds(), Unit: "MB/s", Ours: times})
	b.row(report.Row{Name: name + ": SET P16 meanwhile, compared with afterwards", Noise: noise.String(),
		Value: rateDuring / max(rateAfter, 1), Unit: "x",
		Ours: report.Amount(rateDuring, "/s"), Theirs: "afterwards " + report.Amount(rateAfter, "/s")})
	return err
}

// waitForSnapshot waits until dir contains a complete snapshot, and returns the snapshot's size. If begunWillDo is
// true, it returns 0 as soon as any snapshot file appears.
func waitForSnapshot(ctx context.Context, dir string, begunWillDo bool) (int64, error) {
	for tick := time.Tick(5 * time.Millisecond); ; {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return 0, err
		}
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), "snapshot-") {
				continue
			}
			if begunWillDo {
				return 0, nil
			}
			if info, err := e.Info(); err == nil && !strings.HasSuffix(e.Name(), ".unfinished") {
				return info.Size(), nil
			}
		}
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-tick:
		}
	}
}

// diskSpeed writes a temporary file at path and returns the write speed in MB/s. It calls fsync after every 8 MB, as a
// backup does.
func diskSpeed(path string, size int) (speed float64, err error) {
	f, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(path)) }()
	piece, written, began := []byte(strings.Repeat("x", 8<<20)), 0, time.Now()
	for ; written < size; written += len(piece) {
		if _, err := f.Write(piece); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
	}
	return float64(written) / 1e6 / time.Since(began).Seconds(), nil
}
