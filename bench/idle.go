package main

import (
	"context"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// measureIdle measures the startup time, memory and CPU use of nodes that have no clients.
func measureIdle(ctx context.Context, b *bench) error {
	var starts []float64
	var last *server.Server
	for i := range b.size(5, 20) {
		if last != nil {
			if err := last.Kill(); err != nil {
				return err
			}
		}

		began := time.Now()
		node, err := b.fleet.StartFoxtail(ctx)
		if err != nil {
			return err
		}
		starts, last = append(starts, millis(time.Since(began))), node
		b.book.Sample(report.Sample{Group: b.group, Cell: "start", Who: foxtail, Round: i + 1, Metric: "time", Unit: "ms", Value: starts[i]})
	}
	b.row(report.Row{Name: "start to first PONG, empty, on disk: median", Value: report.Median(starts), Unit: "ms", Goal: atMost(50, 20)})

	rss, err := last.RSS()
	if err != nil {
		return err
	}
	b.sample("empty", foxtail, metric{"resident", "MB", float64(rss) / (1 << 20)})
	b.row(report.Row{Name: "resident memory, empty", Value: float64(rss) / (1 << 20), Unit: "MB", Goal: atMost(25, 15)})

	three, err := b.fleet.StartThree(ctx)
	if err != nil {
		return err
	}
	baseline, err := b.baseline(ctx)
	if err != nil {
		return err
	}

	// Redis is measured first and gets no row. Its figure appears as text beside each of Foxtail's rows.
	text := ""
	for _, who := range []contender{baseline, at("one node", last), at("the leader of three nodes", three[0]), at("a follower", three[1])} {
		if who.addr == "" {
			continue
		}
		share, err := idleShare(ctx, who, time.Duration(b.size(1, 5))*time.Second)
		if err != nil {
			return err
		}
		b.book.Sample(report.Sample{Group: b.group, Cell: "idle", Who: who.name, Round: 1, Metric: "CPU", Unit: "% of a core", Value: share})

		if who.name == redis {
			text = redis + " " + report.Figure(share) + " %"
			continue
		}
		b.row(report.Row{Name: "idle, " + who.name + ": share of a core", Value: share, Unit: "%", Goal: atMost(0.5, 0.1), Theirs: text})
	}
	return nil
}

// idleShare is the CPU that a server uses, in percent of a core.
func idleShare(ctx context.Context, who contender, d time.Duration) (float64, error) {
	before, err := server.CPU(who.processes)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := pause(ctx, d); err != nil {
		return 0, err
	}
	after, err := server.CPU(who.processes)
	return 100 * (after - before).Seconds() / time.Since(began).Seconds(), err
}
