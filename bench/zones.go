package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

const (
	zoneRoundTrip = time.Millisecond
	zoneSync      = 2 * time.Millisecond
	// zoneWriteLimit has half a sync more than the write's own, because a write arrives during an earlier sync.
	zoneWriteLimit = zoneRoundTrip + zoneSync*3/2

	zoneKeys = 10_000
	// zoneClients is so many connections per node and command that a request rarely finds its connection in use.
	zoneClients = 16
	// zoneWarmUp outlasts the effect of the logins, which count as reads.
	zoneWarmUp = 500 * time.Millisecond
	// zoneEchoes is the number of messages per second that measure the round trip of the proxies under the load.
	zoneEchoes = 50
)

// arrivals is a command that arrives at each node at random times.
type arrivals struct {
	name      string
	command   load.Command
	perSecond float64       // at each node
	limit     time.Duration // the time that the network and the disk alone would take
}

// zones holds the state of the benchmark of three nodes in three zones.
type zones struct {
	*bench
	nodes []*server.Server // the leader first
	term  int
	echo  string // the address that returns each message through a proxy
}

// measureZones measures the latency of three durable nodes under moderate load, with the simulated delays of three
// zones and of network disks.
func measureZones(ctx context.Context, b *bench) (err error) {
	// The files are in memory, because the syncs of one shared disk would add to the simulated syncs.
	fleet, err := server.NewFleet(cmp.Or(b.tmp, "/dev/shm"), b.port)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fleet.Close()) }()
	fleet.Foxtail = b.fleet.Foxtail

	links := newLongLinks()
	links.roundTrip.Store(int64(zoneRoundTrip))
	defer links.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	nodes, err := links.startThree(ctx, fleet, zoneSync)
	if err != nil {
		return err
	}
	echo, err := links.echo(ctx)
	if err != nil {
		return err
	}
	z := zones{bench: b, nodes: nodes, term: nodes[0].Term(ctx), echo: server.Local(echo)}
	if err := load.Fill(ctx, nodes[0].Addr, zoneKeys, 64); err != nil {
		return err
	}

	get, set := load.Get(zoneKeys), load.Set(zoneKeys, 64)
	err = z.measure(ctx, "mixed", arrivals{"GET", get, 400, zoneRoundTrip}, arrivals{"SET", set, 200, zoneWriteLimit})
	if err != nil {
		return err
	}
	return z.measure(ctx, "only writes", arrivals{"SET", set, 200, zoneWriteLimit})
}

// measure sends the commands side by side, and reports a row for each command and role.
func (z zones) measure(ctx context.Context, cell string, commands ...arrivals) error {
	ours := at(foxtail, z.nodes...)
	out, err := z.alternate(ctx, cell, []contender{ours}, func(contender) ([]metric, error) {
		return z.sendAll(ctx, commands)
	})
	if err != nil {
		return err
	}
	if z.nodes[0].Term(ctx) != z.term {
		return errors.New("an election may have changed the roles")
	}

	z.row(report.Row{Name: cell + ": round trip of the proxies: p50", Value: report.Median(out.of(ours, "proxies p50")),
		Unit: "ms", Noise: out.noise})
	for _, a := range commands {
		z.sample(cell, foxtail, metric{a.name + " limit", "ms", millis(a.limit)})
		for _, role := range []string{"leader", "follower"} {
			name := a.name + " " + role
			p50, p99 := report.Median(out.of(ours, name+" p50")), report.Median(out.of(ours, name+" p99"))
			z.row(report.Row{Name: cell + ": " + name + ": p50", Value: p50, Unit: "ms", Noise: out.noise,
				Ours: fmt.Sprintf("%.2f times the limit, p99 %s ms", p50/millis(a.limit), report.Figure(p99))})
		}
	}
	return nil
}

// sendAll takes one sample of the commands at all nodes. The two followers count together.
func (z zones) sendAll(ctx context.Context, commands []arrivals) (metrics []metric, err error) {
	results, errs := make([][3]load.Result, len(commands)), make([][3]error, len(commands))
	var senders sync.WaitGroup
	for i, a := range commands {
		for j, node := range z.nodes {
			sender := load.Open{Addr: node.Addr, Clients: zoneClients, Rate: a.perSecond, Command: a.command,
				For: zoneWarmUp + z.reading, Skip: zoneWarmUp, IsRandom: true}
			senders.Go(func() { results[i][j], errs[i][j] = sender.Run(ctx) })
		}
	}
	// The echo measures the round trip of the proxies alone. An echoed request is also a valid RESP reply.
	echoes, err := load.Open{Addr: z.echo, Clients: 1, Rate: zoneEchoes, Command: load.Get(zoneKeys),
		For: zoneWarmUp + z.reading, Skip: zoneWarmUp, IsRandom: true}.Run(ctx)
	senders.Wait()
	if err != nil {
		return nil, err
	}

	add := func(name string, r load.Result) {
		metrics = append(metrics, metric{name + " p50", "ms", millis(r.P(50))}, metric{name + " p99", "ms", millis(r.P(99))})
	}
	add("proxies", echoes)
	for i, a := range commands {
		if err := errors.Join(errs[i][:]...); err != nil {
			return nil, err
		}
		followers := results[i][1]
		followers.Add(results[i][2])
		add(a.name+" leader", results[i][0])
		add(a.name+" follower", followers)
	}
	return metrics, nil
}
