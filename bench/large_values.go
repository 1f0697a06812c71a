package main

import (
	"context"
	"fmt"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// largeValue is a value size to benchmark, with the minimum performance ratio to redis-server that is expected at that
// size.
type largeValue struct {
	name string
	size int
	goal float64
}

// measureLargeValues compares SET and GET of large values with redis-server: by CPU time in memory, and by throughput
// and bytes written with a sync for every write. The kernel's copies take most of the time. Each large value gets a new
// buffer, which the garbage collector frees, so short samples include the page faults of a growing heap.
func measureLargeValues(ctx context.Context, b *bench) error {
	for _, step := range []func(context.Context, *bench) error{largeInMemory, largeReplicated, largeDurable} {
		if err := step(ctx, b); err != nil {
			return err
		}
		if err := b.fleet.Stop(); err != nil {
			return err
		}
	}
	return nil
}

// largeCell returns a workload of large values that transfers roughly the given number of bytes per round. Its keys
// hold 100 MB in total.
func largeCell(b *bench, where, test string, v largeValue, bytes int) cell {
	c := b.cell(test, 1)
	c.name = fmt.Sprintf("%s of %s, %s", display(test), v.name, where)
	c.Size, c.Keys, c.Requests = v.size, 100_000_000/v.size, bytes/v.size
	return c
}

// largeInMemory compares the CPU time of SET and GET of large values with Redis', on new in-memory servers for each
// size. The goal of a size applies to SET, and GET must match Redis.
func largeInMemory(ctx context.Context, b *bench) error {
	for _, v := range []largeValue{{"100 kB", 100_000, 0.9}, {"1 MB", 1_000_000, 0.8}, {"3 MB", 3_000_000, 0.7}} {
		ours, baseline, err := b.pair(ctx, "--appendonly", "no")
		if err == nil {
			err = compareCPU(ctx, b, largeCell(b, "in memory", "set", v, b.size(6e8, 2e9)), v.goal, ours, baseline)
		}
		if err == nil {
			err = compareCPU(ctx, b, largeCell(b, "in memory", "get", v, b.size(6e8, 2e9)), 1, ours, baseline)
		}
		if err == nil {
			err = b.fleet.Stop()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// largeReplicated compares the CPU time of large SETs on three in-memory nodes and on Redis with two replicas.
func largeReplicated(ctx context.Context, b *bench) error {
	three, err := b.fleet.StartThree(ctx, "--appendonly", "no")
	if err != nil {
		return err
	}
	var baseline contender
	if b.redis {
		servers, err := b.fleet.StartReplicatedRedis(ctx, 2)
		if err != nil {
			return err
		}
		baseline = at(redis, servers...)
		baseline.settle = func() error { return servers[0].Replicated(ctx, 2) }
	}
	v := largeValue{"1 MB", 1_000_000, 0.7}
	c := largeCell(b, "three nodes in memory", "set", v, b.size(3e8, 1e9))
	return compareCPU(ctx, b, c, v.goal, at(foxtail, three...), baseline)
}

// compareCPU adds a row for the requests per second of server CPU time. All keys exist before it measures.
func compareCPU(ctx context.Context, b *bench, c cell, goal float64, ours, baseline contender) error {
	const perCPU = "requests per CPU second"
	all := []contender{ours, baseline}
	for _, who := range all {
		if who.addr == "" {
			continue
		}
		if err := load.Fill(ctx, who.addr, c.Keys, c.Size); err != nil {
			return fmt.Errorf("%s: %w", who.name, err)
		}
		warmUp := c
		warmUp.Requests = c.Requests / 3
		if _, err := b.read(ctx, warmUp, who); err != nil {
			return fmt.Errorf("%s: %w", who.name, err)
		}
	}

	out, err := b.alternate(ctx, c.name, all, func(who contender) ([]metric, error) {
		metrics, err := b.read(ctx, c, who)
		if err != nil {
			return nil, err
		}
		// The second metric is the server's CPU time per request, in nanoseconds.
		return append(metrics, metric{perCPU, "1/s", 1e9 / metrics[1].value}), nil
	})
	if err != nil {
		return err
	}

	row := ratioRow(c.name+", by CPU time", atLeast(goal, 0), "/s", ours, out.of(ours, perCPU),
		baseline, out.of(baseline, perCPU))
	row.Noise = out.noise
	b.row(row)
	return nil
}

// largeDurable compares durable SETs of large values with Redis', by throughput and by the bytes written to disk. The
// key space is so large that almost every key is new.
func largeDurable(ctx context.Context, b *bench) error {
	for _, v := range []largeValue{{"100 kB", 100_000, 0.9}, {"1 MB", 1_000_000, 1}} {
		c := largeCell(b, "new keys on disk", "set", v, b.size(4e8, 1e9))
		c.Keys = 1 << 30

		// Each reading starts its own server. The placeholder address only keeps alternate from skipping the side.
		sides := []contender{{name: foxtail, addr: "new"}, {}}
		if b.redis {
			sides[1] = contender{name: redis, addr: "new"}
		}
		out, err := b.alternate(ctx, c.name, sides, func(who contender) ([]metric, error) {
			return readDurable(ctx, b, c, who.name)
		})
		if err != nil {
			return err
		}

		row := out.closedRow(c.name, atLeast(v.goal, 0), sides[0], sides[1])
		row.Noise = "" // the meter takes servers that start during a reading for other programs
		b.row(row)

		written := report.Median(out.of(sides[0], writtenPerByte))
		row = report.Row{Name: c.name + ", bytes written per byte", Goal: atMost(2, 0), Value: written, Unit: "bytes",
			Ours: report.Figure(written)}
		if b.redis {
			row.Theirs = redis + " " + report.Figure(report.Median(out.of(sides[1], writtenPerByte)))
		}
		b.row(row)
	}
	return nil
}

const writtenPerByte = "written per byte"

// readDurable takes one reading on a new server that syncs every write, because the size of the log decides when a
// server writes a snapshot.
func readDurable(ctx context.Context, b *bench, c cell, name string) (metrics []metric, err error) {
	var s *server.Server
	if name == redis {
		s, err = b.fleet.StartRedis(ctx, "--appendonly", "yes", "--appendfsync", "always")
	} else {
		s, err = b.fleet.StartFoxtail(ctx)
	}
	if err == nil {
		metrics, err = b.read(ctx, c, at(name, s))
	}
	if err != nil {
		return nil, err
	}
	written, err := s.Written()
	if err != nil {
		return nil, err
	}
	return append(metrics, metric{writtenPerByte, "", float64(written) / float64(c.Requests*c.Size)}), b.fleet.Stop()
}
