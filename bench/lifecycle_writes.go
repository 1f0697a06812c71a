package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// overwriteBlobs has two clients overwrite a 50 MB blob each, several times and at the same time, under other writes.
func (l *lifecycle) overwriteBlobs(ctx context.Context) ([]*member, error) {
	const rounds = 3
	leader, err := l.write(ctx)
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	errs := make([]error, 2)
	for i := range errs {
		wg.Go(func() { errs[i] = l.data.overwriteBlob(ctx, l.addrs(), i, rounds) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, m := range l.running {
		if err := l.awaitApplied(ctx, m, leader); err != nil {
			return nil, err
		}
	}
	return l.running[len(l.running)-1:], l.healthy(ctx)
}

func (d *dataset) overwriteBlob(ctx context.Context, addrs []string, i, rounds int) error {
	c, err := client.Dial(ctx, addrs, client.Options{Once: true})
	if err != nil {
		return err
	}
	defer c.Close()
	for range rounds {
		if err := d.overwrite(ctx, c, d.blobs, i); err != nil {
			return fmt.Errorf("overwriting blob %d: %w", i, err)
		}
	}
	return nil
}

// snapshot has the leader of a durable cluster write a snapshot under writes.
func (l *lifecycle) snapshot(ctx context.Context) ([]*member, error) {
	leader, err := l.write(ctx)
	if err != nil {
		return nil, err
	}
	return nil, l.compareWrites(ctx, leader, "snapshot", atLeast(0.4, 0), func() error {
		_, err := leader.Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
		return err
	})
}

// compareWrites calls work, and reports the write throughput during the call relative to the mean throughput before
// and after the call. The row also says for how much of the call the leader has held writes, which distinguishes
// backpressure from competition for the processors and the disk.
func (l *lifecycle) compareWrites(ctx context.Context, leader *member, name string, goal report.Goal,
	work func() error) error {
	const window = time.Second
	idle := func() error {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(window):
			return nil
		}
	}

	var rates, heldShares [3]float64
	for i, during := range []func() error{idle, work, idle} {
		heldBefore, err := leader.brakeTime(ctx)
		if err != nil {
			return err
		}

		began, written := time.Now(), l.data.written.Load()
		if err := during(); err != nil {
			return err
		}
		rates[i] = float64(l.data.written.Load()-written) / megabyte / time.Since(began).Seconds()

		held, err := leader.brakeTime(ctx)
		if err != nil {
			return err
		}
		heldShares[i] = (held - heldBefore).Seconds() / time.Since(began).Seconds()
	}

	if usual := (rates[0] + rates[2]) / 2; usual > 0 {
		l.b.row(report.Row{Name: l.mode + ", " + name + ": share of the write throughput", Value: rates[1] / usual,
			Ours: fmt.Sprintf("%.1f MB/s before, %.1f during, %.1f after; backpressure for %.0f %% of the time",
				rates[0], rates[1], rates[2], 100*heldShares[1]),
			Goal: goal})
	}
	return nil
}

// brakeTime returns the total time for which the node, as the leader, has held writes.
func (m *member) brakeTime(ctx context.Context) (total time.Duration, err error) {
	text, err := m.Ask(ctx, "INFO", "raft")
	if err != nil {
		return 0, err
	}
	for line := range strings.FieldsSeq(text) {
		field, value, _ := strings.Cut(line, ":")
		if strings.HasPrefix(field, "raft_brake_") && strings.HasSuffix(field, "_usec") {
			usec, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return 0, err
			}
			total += time.Duration(usec) * time.Microsecond
		}
	}
	return total, nil
}
