package main

import (
	"context"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
	"github.com/laurocaetano/foxtail/bench/report"
)

// measureSlowDisk measures three durable nodes whose syncs each take 2 ms longer, as on a network disk.
func measureSlowDisk(ctx context.Context, b *bench) error {
	nodes, err := b.fleet.StartThree(ctx, "--debug-sync-delay", "2000")
	if err != nil {
		return err
	}
	ours, keys := at(foxtail, nodes...), smallKeys(b.keys/5+1)
	if err := keys.load(ctx, ours); err != nil {
		return err
	}

	mixed := func(c *drive.Client) {
		if c.Untimed = c.Rand.IntN(5) == 0; c.Untimed {
			keys.set(c)
		} else {
			keys.get(c)
		}
	}

	for _, c := range []struct {
		name      string
		clients   int
		operation func(*drive.Client)
		goal      report.Goal
	}{
		{"GET beside 20 % SET, 50 clients", 50, mixed, atMost(2, 0)},
		{"GET beside 20 % SET, 8 clients", 8, mixed, atMost(2, 0)},
		{"SET, 50 clients", 50, keys.set, report.Goal{}},
	} {
		out, err := b.repeat(ctx, c.name, c.clients, side{contender: ours, operation: c.operation})
		if err != nil {
			return err
		}
		b.row(report.Row{Name: c.name + ": p50", Value: report.Median(out.of(ours, "p50")), Unit: "ms", Goal: c.goal,
			Ours: out.describe(ours), Noise: out.noise})
	}
	return nil
}
