package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// upkeep measures the latency of GET while a server with many keys removes keys.
type upkeep struct {
	*bench
	total  int           // the number of keys
	window time.Duration // how long the latency is measured under eviction
}

// unreachedLimit is a maxmemory that evicts nothing, but makes the servers track the use of keys from the start.
const unreachedLimit = "100gb"

var upkeepDirectives = []string{"--maxmemory", unreachedLimit, "--maxmemory-policy", "allkeys-lru"}

func newUpkeep(b *bench) upkeep { return upkeep{b, 10 * b.keys, max(time.Second, 5*b.reading)} }

// measureUpkeep measures the p99.9 of GET under eviction and under mass expiry, with ten times the usual number of
// keys, on one in-memory node and on Redis.
func measureUpkeep(ctx context.Context, b *bench) error {
	all, err := b.singles(ctx, upkeepDirectives...)
	if err != nil {
		return err
	}
	return newUpkeep(b).compare(ctx, all)
}

// measureClusterUpkeep is measureUpkeep for three durable nodes, and for a durable Redis with two replicas. The same
// servers then write a snapshot.
func measureClusterUpkeep(ctx context.Context, b *bench) error {
	all, err := b.triples(ctx, upkeepDirectives...)
	if err != nil {
		return err
	}
	all[0].name = "three nodes"

	u := newUpkeep(b)
	if err := u.compare(ctx, all); err != nil {
		return err
	}
	return u.compareSnapshots(ctx, all)
}

// compare loads the servers and runs both situations. The first server is Foxtail, and the second, if any, is Redis.
func (u upkeep) compare(ctx context.Context, all []contender) error {
	err := inParallel(all, func(who contender) error { return u.loadKeys(ctx, who) })
	if err != nil {
		return err
	}
	u.compareRemoval(ctx, all, removal{"eviction", "evicted_keys", u.duringEviction})
	u.compareRemoval(ctx, all, removal{"mass expiry", "expired_keys", u.duringExpiry})
	return nil
}

// removal is a situation in which a server removes keys.
type removal struct {
	name    string
	counter string // the field of INFO that counts the removed keys
	run     func(context.Context, contender) (load.Result, error)
}

// compareRemoval measures GET latency on each server in turn while keys are evicted or expire, and reports the medians
// of the samples.
func (u upkeep) compareRemoval(ctx context.Context, all []contender, situation removal) {
	row := report.Row{Name: fmt.Sprintf("%s: p99.9 of GET at %s keys under %s", all[0].name,
		report.Count(float64(u.total)), situation.name), Unit: "ms", Goal: atMost(10, 0)}
	out, err := u.alternate(ctx, situation.name, all, func(who contender) ([]metric, error) {
		if err := u.rest(ctx, all...); err != nil {
			return nil, err
		}
		return situation.sample(ctx, who)
	})
	if err != nil {
		row.Err = err
		u.row(row)
		return
	}

	row.Noise = out.noise
	for _, who := range all {
		median := func(metric string) float64 { return report.Median(out.of(who, metric)) }
		tail := median("p99.9")
		text := fmt.Sprintf("p99.9 %s, p50 %s, max %s ms, %.0f keys removed in %s s", report.Figure(tail),
			report.Figure(median("p50")), report.Figure(median("max")), median("removed"),
			report.Figure(median("duration")))
		if who.name == redis {
			row.Theirs = redis + " " + text
			row.Goal.Goal = max(row.Goal.Goal, 2*tail)
		} else {
			row.Value = tail
			row.Ours = text
		}
	}
	u.row(row)
}

func (situation removal) sample(ctx context.Context, who contender) ([]metric, error) {
	var r load.Result
	removed, err := growth(ctx, situation.counter, []string{who.addr}, func() (err error) {
		r, err = situation.run(ctx, who)
		return err
	})
	if err != nil {
		return nil, err
	}
	if removed == 0 {
		return nil, errors.New("no key was removed")
	}
	return append(latencyMetrics("", r),
		metric{"removed", "keys", removed}, metric{"duration", "s", r.Elapsed.Seconds()}), nil
}

// rest waits until the servers, which share the cores, have finished the work that follows many new keys.
//
// An idle node is no evidence of that. A node starts to sort new keys only after its snapshot, and after several turns
// of its event loop without new keys. The first requests of a sample would provide those turns, and each node would
// then use a whole core for seconds. So rest sends reads until the servers are idle right after them.
func (u upkeep) rest(ctx context.Context, all ...contender) error {
	const span = 100 * time.Millisecond
	return inParallel(all, func(who contender) error {
		reads := load.Open{Addr: who.addr, Clients: 1, Rate: victimRate, Command: load.Get(u.total), For: span}
		for {
			if who.settle != nil {
				if err := who.settle(); err != nil {
					return err
				}
			}
			if _, err := reads.Run(ctx); err != nil {
				return err
			}
			if share, err := idleShare(ctx, who, span); err != nil || share < busyPercent {
				return err
			}
		}
	})
}

func (u upkeep) loadKeys(ctx context.Context, who contender) error {
	if err := load.Fill(ctx, who.addr, u.total, 64); err != nil || who.name != redis {
		return err
	}
	// Redis grows its table by a step with each lookup. If the growth ended during the sample, the memory of the old
	// table would become free, and Redis would evict nothing.
	exists := load.NewRequest("EXISTS", load.Key, load.Key, load.Key, load.Key)
	return load.Each(ctx, who.addr, u.total/10, func(buf []byte, i int) []byte {
		return exists.Append(buf, func() int { return i })
	})
}

// reads returns the load whose latency is measured.
func (u upkeep) reads(addr string) load.Open {
	return load.Open{Addr: addr, Clients: 4, Rate: victimRate, Command: load.Get(u.total), For: u.window}
}

// duringEviction lowers maxmemory to the memory in use, and measures while 20,000 new keys arrive per second.
func (u upkeep) duringEviction(ctx context.Context, who contender) (load.Result, error) {
	addr := who.addr
	setLimit := func(limit string) error {
		_, err := client.Ask(ctx, addr, nil, []string{"CONFIG", "SET", "maxmemory", limit})
		return err
	}
	used, err := infoSum(ctx, "used_memory", addr)
	if err == nil {
		err = setLimit(strconv.Itoa(int(used)))
	}
	if err != nil {
		return load.Result{}, err
	}
	written := make(chan error)
	go func() {
		tenNewKeys := load.Test("mset", 1e12, 64)
		_, err := load.Open{Addr: addr, Clients: 4, Rate: 2000, Command: tenNewKeys, For: u.window}.Run(ctx)
		written <- err
	}()
	r, err := u.reads(addr).Run(ctx)
	return r, errors.Join(err, <-written, setLimit(unreachedLimit))
}
