package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

const (
	siteRoundTrip = 80 * time.Millisecond
	standbySite   = "west"

	// siteRate is the requests per second of the latency readings, and switchoverRate the writes during the switchover.
	siteRate       = 1000
	switchoverRate = 20_000
	// switchoverMargin is how long the writes run before the switchover, and after it.
	switchoverMargin = 2 * time.Second
)

// measureStandby compares three durable nodes with and without a distant standby site, and then switches over under
// load. The nodes and the clients use TLS.
func measureStandby(ctx context.Context, b *bench) error {
	cert, err := b.newCertificate()
	if err != nil {
		return err
	}
	links := newLongLinks()
	links.roundTrip.Store(int64(siteRoundTrip))
	defer links.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	plain := &sites{fleet: b.fleet, cert: cert, links: links}
	alone, err := plain.start(ctx, "no standby", 0)
	if err != nil {
		return err
	}
	both := &sites{fleet: b.fleet, cert: cert, links: links}
	ours, err := both.start(ctx, foxtail, 3)
	if err != nil {
		return err
	}
	if err := both.checkDistance(ctx); err != nil {
		return err
	}

	for _, a := range []arrivals{
		{name: "SET", command: load.Set(zoneKeys, 64)}, {name: "GET", command: load.Get(zoneKeys)},
	} {
		if err := b.compareLatency(ctx, a, ours, alone); err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
	}
	return b.switchOverUnderLoad(ctx, ours)
}

// compareLatency reports the latency of a command at the leader of ours, as a multiple of that of the other cluster.
func (b *bench) compareLatency(ctx context.Context, a arrivals, ours, other contender) error {
	out, err := b.alternate(ctx, a.name, []contender{ours, other}, func(who contender) ([]metric, error) {
		r, err := load.Open{Addr: who.addr, TLS: who.secure, Clients: zoneClients, Rate: siteRate, Command: a.command,
			For: zoneWarmUp + b.reading, Skip: zoneWarmUp, IsRandom: true}.Run(ctx)
		if err != nil {
			return nil, err
		}
		return []metric{{"p50", "ms", millis(r.P(50))}, {"p99", "ms", millis(r.P(99))}}, nil
	})
	if err != nil {
		return err
	}
	for _, p := range []string{"p50", "p99"} {
		row := ratioRow(a.name+" beside a standby: "+p, atMost(1.1, 0), "ms", ours, out.of(ours, p),
			other, out.of(other, p))
		row.Noise = out.noise
		b.row(row)
	}
	return nil
}

// switchOverUnderLoad moves the votes to the standby while clients write at the former leader.
func (b *bench) switchOverUnderLoad(ctx context.Context, who contender) error {
	ended := make(chan struct{})
	var took time.Duration
	var switchErr error
	var operator sync.WaitGroup
	operator.Go(func() {
		defer close(ended)
		time.Sleep(switchoverMargin)
		began := time.Now()
		_, switchErr = who.servers[0].Ask(ctx, "RAFT", "SWITCHOVER", standbySite)
		took = time.Since(began)
		time.Sleep(switchoverMargin)
	})

	r, err := load.Open{Addr: who.addr, TLS: who.secure, Clients: zoneClients, Rate: switchoverRate,
		Command: load.Set(zoneKeys, 64), For: time.Minute, Skip: zoneWarmUp, Until: ended, CountsErrors: true}.Run(ctx)
	operator.Wait()
	if err := errors.Join(err, switchErr); err != nil {
		return fmt.Errorf("switchover: %w", err)
	}

	b.sample("switchover", foxtail, metric{"duration", "ms", millis(took)},
		metric{"failed writes", "writes", float64(r.Failed)}, metric{"slowest write", "ms", millis(r.P(100))})
	b.row(report.Row{Name: "switchover: duration", Value: millis(took), Unit: "ms"})
	b.row(report.Row{Name: "switchover: failed writes", Value: float64(r.Failed), Unit: "writes",
		Goal: report.Goal{None: true}, Ours: fmt.Sprintf("of %d", r.Ops)})
	b.row(report.Row{Name: "switchover: slowest write", Value: millis(r.P(100)), Unit: "ms", Goal: atMost(1000, 0)})
	return nil
}

// start starts three nodes at the main site, and then the standby nodes. The result addresses the leader.
func (s *sites) start(ctx context.Context, name string, standbys int) (contender, error) {
	const voters = 3
	var nodes []*server.Server
	var secureAddrs []string
	for i := range voters + standbys {
		var args []string
		if i > 0 {
			args = []string{"--join", secureAddrs[0]}
		}
		if i == voters {
			s.setMainSite(nodes)
		}
		node, secureAddr, err := s.startNode(ctx, i >= voters, args)
		if err != nil {
			return contender{}, err
		}
		nodes = append(nodes, node)
		secureAddrs = append(secureAddrs, secureAddr)
	}
	for _, node := range nodes {
		if err := node.Joined(ctx, voters); err != nil {
			return contender{}, err
		}
	}
	s.standbys = nodes[voters:]

	leader := slices.IndexFunc(nodes, func(n *server.Server) bool { return n.Raft(ctx)["role"] == "leader" })
	if leader < 0 {
		return contender{}, errors.New("the cluster has no leader")
	}
	who := at(name, nodes...)
	who.addr, who.secure = secureAddrs[leader], s.cert.client
	return who, load.Fill(ctx, nodes[leader].Addr, zoneKeys, 64)
}

// startNode starts a node whose peers reach it through a proxy, and returns the address of its TLS port too.
func (s *sites) startNode(ctx context.Context, isStandby bool, args []string) (*server.Server, string, error) {
	tlsArgs, secureAddr, err := s.cert.directives(s.fleet)
	if err != nil {
		return nil, "", err
	}
	bus, err := s.fleet.Ports(1)
	if err != nil {
		return nil, "", err
	}
	announced, err := s.proxy(ctx, bus[0], isStandby)
	if err != nil {
		return nil, "", err
	}

	args = slices.Concat(args, tlsArgs, []string{"--tls-cluster", "yes", "--tls-ca-cert-file", s.cert.file,
		"--cluster-port", strconv.Itoa(bus[0]), "--cluster-announce-bus-port", strconv.Itoa(announced)})
	if isStandby {
		args = append(args, "--site", standbySite)
	}
	node, err := s.fleet.StartFoxtail(ctx, args...)
	return node, secureAddr, err
}

// checkDistance fails unless a read at a standby waits for the link, which shows that the proxies tell the sites apart.
func (s *sites) checkDistance(ctx context.Context) error {
	began := time.Now()
	if _, err := s.standbys[0].Ask(ctx, "GET", "distance"); err != nil {
		return err
	}
	if took := time.Since(began); took < siteRoundTrip {
		return fmt.Errorf("a read at the standby takes %v, which is less than the link's round trip", took)
	}
	return nil
}
