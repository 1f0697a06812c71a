package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// measureCache compares the cache hit rate of a three-node cluster and of redis-server, with the same eviction policy
// and maxmemory. Clients read keys in a Zipf distribution, and store each key that misses. Eviction in the cluster
// also takes reads at the other nodes into account.
//
// The nodes compare their states continuously, and a node that diverges exits. The measurement also checks that locks
// and change streams are not evicted.
func measureCache(ctx context.Context, b *bench) error {
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		err := b.cache(ctx, policy)
		if err == nil {
			err = b.fleet.Stop()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// cache reports the hit rate and the peak memory under one eviction policy, with four times as much data as fits into
// maxmemory. It fails if a held lock or a change stream is evicted.
func (b *bench) cache(ctx context.Context, policy string) error {
	const valueSize, mb = 2000, 1 << 20
	memory := b.size(100, 1000) * mb
	directives := []string{"--maxmemory", strconv.Itoa(memory), "--maxmemory-policy", policy}
	nodes, err := b.fleet.StartThree(ctx, append(directives, "--appendonly", "no", "--state-check-period", "5")...)
	if err != nil {
		return err
	}
	theirs, err := b.baseline(ctx, directives...)
	if err != nil {
		return err
	}

	keys := 4 * memory / valueSize
	spared, err := addSpared(ctx, nodes[0], keys/1000)
	if err != nil {
		return err
	}

	use := load.Cache{Clients: 50, Pipeline: 16, Keys: keys, Size: valueSize}
	rate := func(who string, addrs ...string) (float64, error) {
		use.Addrs, use.Requests = addrs, 3*keys
		if _, err := use.Run(ctx); err != nil { // warm-up: fills the cache and its access statistics
			return 0, fmt.Errorf("%s: %w", who, err)
		}

		use.Requests = keys
		hits, err := use.Run(ctx)
		b.book.Sample(report.Sample{Group: b.group, Cell: policy, Who: who, Round: 1, Metric: "hits", Unit: "%", Value: 100 * hits})
		return 100 * hits, err
	}

	ours, err := rate(foxtail, nodes[0].Addr, nodes[1].Addr, nodes[2].Addr)
	if err != nil {
		return err
	}
	row := report.Row{Name: policy + ": reads that hit", Value: ours, Unit: "%", Ours: fmt.Sprintf("%.1f %%", ours)}
	if theirs.addr != "" {
		beside, err := rate(redis, theirs.addr)
		if err != nil {
			return err
		}
		row.Name, row.Unit = policy+": hit rate below redis-server's", "points"
		row.Value, row.Goal, row.Theirs = beside-ours, atMost(2, 0), fmt.Sprintf("redis %.1f %%", beside)
	}
	b.row(row)

	left, err := client.Ask(ctx, nodes[1].Addr, nil, append([]string{"EXISTS"}, spared...))
	if err != nil {
		return err
	}
	if int(left.Int) != len(spared) {
		return fmt.Errorf("%d of %d locks and change streams are left", left.Int, len(spared))
	}

	largest := int64(0)
	for _, n := range nodes {
		size, err := n.PeakRSS()
		if err != nil {
			return err
		}
		largest = max(largest, size)
	}
	b.row(report.Row{
		Name:  fmt.Sprintf("%s: peak of resident memory of the largest node with maxmemory %d MB", policy, memory/mb),
		Value: float64(largest) / mb, Unit: "MB", Goal: atMost(1.25*float64(memory)/mb+128, 0), // docs/operate/capacity.md
	})
	return nil
}

// addSpared creates keys that eviction must not remove, and returns their names: held locks, an empty change stream,
// and a change stream that records all keys. It also creates locks that expire after a second, which it does not
// return.
func addSpared(ctx context.Context, node *server.Server, changes int) (keys []string, err error) {
	const locks = 500
	keys = []string{"changes:none", "changes:all"}
	commands := [][]string{
		{"FOXTAIL", "CHANGES", keys[0], "MATCH", "none:*"},
		{"FOXTAIL", "CHANGES", keys[1], "MATCH", "*", "MAXLEN", strconv.Itoa(changes)},
	}
	for i := range locks {
		held := fmt.Sprint("held:", i)
		keys = append(keys, held)
		commands = append(commands, []string{"LOCK", held, "86400000"}, []string{"LOCK", "over:" + held, "1000"})
	}
	_, err = client.Ask(ctx, node.Addr, nil, commands...)
	return keys, err
}
