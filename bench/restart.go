package main

import (
	"context"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// measureRestart loads both servers, kills them and measures the time from their start
// to the first PONG. redis-server has saved its RDB before.
func measureRestart(ctx context.Context, b *bench) error {
	keys := b.size(300_000, 5_000_000)
	node, err := b.fleet.StartFoxtail(ctx)
	if err != nil {
		return err
	}

	began := time.Now()
	if err := load.Fill(ctx, node.Addr, keys, 64); err != nil {
		return err
	}
	b.row(report.Row{Name: fmt.Sprintf("loading %s keys, every write on disk", report.Count(float64(keys))), Value: time.Since(began).Seconds(), Unit: "s"})

	servers := map[string]*server.Server{foxtail: node}
	ours, baseline := contender{name: foxtail, addr: node.Addr}, contender{} // without processes: they come and go
	if b.redis {
		other, err := b.fleet.StartRedis(ctx)
		if err == nil {
			err = load.Fill(ctx, other.Addr, keys, 64)
		}
		if err == nil {
			_, err = other.Ask(ctx, "SAVE")
		}
		if err != nil {
			return err
		}
		servers[redis], baseline = other, contender{name: redis, addr: other.Addr}
	}

	few := *b
	few.rounds = min(b.rounds, 3)
	out, err := few.alternate(ctx, "restart", []contender{ours, baseline}, func(who contender) ([]metric, error) {
		s := servers[who.name]
		if err := s.Kill(); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := s.Process.Start(); err != nil {
			return nil, err
		}
		err := s.Ready(ctx)
		return []metric{{"time", "s", time.Since(began).Seconds()}}, err
	})
	if err != nil {
		return err
	}
	b.row(ratioRow("kill -9, start, first PONG", atMost(0.5, 0.25), "s", ours, out.of(ours, "time"), baseline, out.of(baseline, "time")))

	rss, err := node.RSS()
	if err != nil {
		return err
	}
	b.row(report.Row{Name: "restarted, every write on disk: bytes a key", Value: float64(rss) / float64(keys), Unit: "bytes"})
	return nil
}
