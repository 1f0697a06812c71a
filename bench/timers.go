package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// measureTimers counts the syncs that deadlines cause on three durable nodes without other traffic.
func measureTimers(ctx context.Context, b *bench) error {
	for _, step := range []func(context.Context, contender, time.Duration) error{b.steadyExpiry, b.idleWorkers} {
		nodes, err := b.fleet.StartThree(ctx)
		if err == nil {
			err = step(ctx, at(foxtail, nodes...), max(time.Second, 4*b.reading))
		}
		if err = errors.Join(err, b.fleet.Stop()); err != nil {
			return err
		}
	}
	return nil
}

// steadyExpiry lets one key expire in each millisecond of the window.
func (b *bench) steadyExpiry(ctx context.Context, who contender, window time.Duration) error {
	start := time.Now().Add(time.Second)
	keys := int((window + 10*time.Second).Milliseconds()) // the surplus covers a window that starts late
	err := load.Each(ctx, who.addr, keys, func(buf []byte, i int) []byte {
		due := strconv.FormatInt(start.UnixMilli()+int64(i), 10)
		return client.AppendCommand(buf, "SET", due, "x", "PXAT", due)
	})
	if err = errors.Join(err, pause(ctx, time.Until(start))); err != nil {
		return err
	}
	expired, err := growth(ctx, "expired_keys", []string{who.addr}, func() error {
		return b.countSyncs(ctx, "1,000 keys expire per second", 40, who, window)
	})
	if err == nil && expired < float64(window.Milliseconds()/2) {
		return fmt.Errorf("only %.0f keys expired in %s", expired, window)
	}
	return err
}

// idleWorkers lets 500 clients repeat a BRPOP that times out after two seconds.
func (b *bench) idleWorkers(ctx context.Context, who contender, window time.Duration) error {
	const workers, timeout = 500, 2 * time.Second
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	request, start := client.AppendCommand(nil, "BRPOP", "queue", fmt.Sprint(timeout.Seconds())), time.Now()
	for i := range time.Duration(workers) {
		// The workers start evenly over one timeout, because workers in lockstep would share their log entries.
		if pause(ctx, time.Until(start.Add(i*timeout/workers))) != nil {
			return context.Cause(ctx)
		}
		conn, err := net.Dial("tcp", who.addr)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		running.Go(func() { stop(repeat(conn, request, 1)) })
	}
	err := b.countSyncs(ctx, "500 idle workers repeat BRPOP with a timeout of 2 s", 100, who, window)
	return errors.Join(context.Cause(ctx), err)
}

// countSyncs reports the syncs per second and the CPU use of all nodes together during the window.
func (b *bench) countSyncs(ctx context.Context, name string, goal float64, who contender, window time.Duration) error {
	var addrs []string
	for _, node := range who.servers {
		addrs = append(addrs, node.Addr)
	}
	var share float64
	syncs, err := growth(ctx, "raft_fsyncs", addrs, func() (err error) {
		share, err = idleShare(ctx, who, window)
		return err
	})
	if err != nil {
		return err
	}
	rate := syncs / window.Seconds()
	b.sample(name, who.name, metric{"syncs", "1/s", rate}, metric{"CPU", "% of a core", share})
	b.row(report.Row{Name: name + ": syncs", Value: rate, Unit: "/s", Goal: atMost(goal, 0),
		Ours: report.Amount(share, "% of a core")})
	return nil
}
