package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// etcdKeysMax keeps etcd's data set small, because loading a million keys would take minutes.
const etcdKeysMax = 1000

const redisWithWaitAOF = "redis with WAITAOF"

// replicatedLoad is a workload of the comparison between replicated systems.
type replicatedLoad struct {
	name, test        string
	clients, pipeline int
}

var replicatedLoads = []replicatedLoad{
	{"SET, 50 clients", "set", 50, 1}, {"GET, 50 clients", "get", 50, 1},
	{"SET, 1 client", "set", 1, 1}, {"GET, 1 client", "get", 1, 1},
	{"pipelines of 16 SETs, 50 clients", "set", 50, 16},
}

// measureReplicated compares three durable nodes with Redis with two replicas, with and without WAITAOF, and with three
// members of etcd if etcd is installed.
func measureReplicated(ctx context.Context, b *bench) (failures error) {
	keys := smallKeys(b.keys)
	all, err := b.triples(ctx)
	if err == nil {
		err = inParallel(all, func(who contender) error { return keys.load(ctx, who) })
	}
	if err != nil {
		return err
	}

	var members []*server.Server
	if _, ok := server.Installed(etcd); ok && !b.alone {
		members, failures = b.startLoadedEtcd(ctx)
	}

	for _, l := range replicatedLoads {
		leader, err := leaderOf(ctx, all[0].servers)
		if err != nil {
			return err
		}

		sides := l.sides(append(roles(all[0], leader), all[1:]...), keys, keys.queueSet)
		if members != nil && l.pipeline == 1 {
			sides = append(sides, b.etcdSide(ctx, at(etcd, members...), l))
		}

		out, err := b.repeat(ctx, l.name, l.clients, sides...)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", l.name, err))
			continue
		}
		b.rateRows(l.name, out, sides)
	}
	return failures
}

// rateRows reports the throughput of each side.
func (b *bench) rateRows(cell string, out readings, sides []side) {
	for _, s := range sides {
		b.row(report.Row{Name: cell + ": " + s.name, Value: report.Median(out.of(s.contender, throughput)),
			Unit: "/s", Ours: out.describe(s.contender), Noise: out.noise})
	}
}

// sides returns a side for each contender. Redis' writes are measured a second time, with WAITAOF, in the side after
// that of Redis.
func (l replicatedLoad) sides(all []contender, keys smallKeys, set func(*drive.Client)) (sides []side) {
	for _, who := range all {
		sides = append(sides, side{contender: who, operation: l.operation(keys, set, false)})
		if who.name == redis && l.test == "set" {
			who.name = redisWithWaitAOF
			sides = append(sides, side{contender: who, operation: l.operation(keys, set, true)})
		}
	}
	return sides
}

// roles returns two contenders for one cluster, which receive requests at the leader and at a follower.
func roles(cluster contender, leader *server.Server) []contender {
	follower := cluster
	cluster.addr, follower.name = leader.Addr, "Foxtail follower"
	for _, node := range cluster.servers {
		if node != leader {
			follower.addr = node.Addr
		}
	}
	return []contender{cluster, follower}
}

// operation returns one pipeline of the workload. Each write is queued by set. With waitsForAOF, the pipeline waits
// until a majority has synced the writes.
func (l replicatedLoad) operation(keys smallKeys, set func(*drive.Client), waitsForAOF bool) func(*drive.Client) {
	if l.test == "get" {
		return keys.get
	}
	return func(c *drive.Client) {
		for range l.pipeline {
			set(c)
		}
		if waitsForAOF {
			queueWaitForAOF(c)
		}
		c.Wait()
	}
}

// queueWaitForAOF makes Redis delay the end of a pipeline until the primary and one replica, which are a majority, have
// synced the client's writes.
func queueWaitForAOF(c *drive.Client) {
	// A replica that receives a write together with the request for an acknowledgement replies before its sync, and
	// reports the sync up to a second later. After WAIT, the request of WAITAOF arrives separately, so the benchmark
	// does not measure that stall.
	c.Send("WAIT 1 0")
	c.Send("WAITAOF 1 1 0")
}

// startLoadedEtcd starts three members of etcd, writes their keys, and returns the members with the leader first.
func (b *bench) startLoadedEtcd(ctx context.Context) ([]*server.Server, error) {
	members, err := b.fleet.StartEtcd(ctx)
	if err != nil {
		return nil, err
	}
	err = await(ctx, func() error {
		for i, member := range members {
			metrics, err := download(ctx, "http://"+member.Addr+"/metrics")
			if err != nil || bytes.Contains(metrics, []byte("\netcd_server_is_leader 1")) {
				members[0], members[i] = members[i], members[0]
				return err
			}
		}
		return errors.New("etcd has no leader")
	})
	if err == nil {
		fill := b.etcdLoad(members[0].Addr, "set", 50)
		fill.Requests = 10 * fill.Keys // random writes then miss one key in 22,000
		_, err = fill.Etcd(ctx)
	}
	if err != nil {
		return nil, err
	}
	return members, nil
}

func (b *bench) etcdLoad(addr, test string, clients int) load.Closed {
	return load.Closed{
		Addr: addr, Test: test, Clients: clients, Pipeline: 1, Keys: min(b.keys, etcdKeysMax), Size: len(smallValue),
	}
}

// etcdSide adapts the generator for etcd, which sends a fixed number of requests, to samples of a fixed length. The
// rate of each sample decides the size of the next one.
func (b *bench) etcdSide(ctx context.Context, who contender, l replicatedLoad) side {
	closed, rate := b.etcdLoad(who.addr, l.test, l.clients), 2000.0
	return side{contender: who, run: func(d time.Duration) (load.Result, error) {
		closed.Requests = max(l.clients, int(rate*d.Seconds()))
		r, err := closed.Etcd(ctx)
		rate = r.PerSecond()
		return r, err
	}}
}
