package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"runtime"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// contender is what is measured: where requests go, and whose CPU they cost. The
// zero contender stands for a server that is not installed; it is passed over.
type contender struct {
	name, addr string
	processes  []*server.Process
	second     string // where half of the clients use database 1; empty: nowhere
	once       bool   // each request is inside ONCE

	secure *tls.Config // for its clients; nil: they don't speak TLS

	settle func() error // waits for work that follows the replies, whose CPU time counts; may be nil
}

// at makes a contender of the first server; the CPU is that of all of them.
func at(name string, servers ...*server.Server) contender {
	c := contender{name: name, addr: servers[0].Addr}
	for _, s := range servers {
		c.processes = append(c.processes, s.Process)
	}
	return c
}

// Names of contenders.
const (
	foxtail = "Foxtail"
	redis   = "redis"
)

// pair starts a node and, if it is installed, a redis-server without persistence.
func (b *bench) pair(ctx context.Context, directives ...string) (ours, baseline contender, err error) {
	node, err := b.fleet.StartFoxtail(ctx, directives...)
	if err != nil {
		return ours, baseline, err
	}
	baseline, err = b.baseline(ctx)
	return at(foxtail, node), baseline, err
}

// baseline starts a redis-server, if it is installed.
func (b *bench) baseline(ctx context.Context, directives ...string) (contender, error) {
	if !b.redis {
		return contender{}, nil
	}
	s, err := b.fleet.StartRedis(ctx, directives...)
	if err != nil {
		return contender{}, err
	}
	return at(redis, s), nil
}

// durable starts one node, three nodes and a baseline, all of which sync every write.
func (b *bench) durable(ctx context.Context) (one contender, three []*server.Server, baseline contender, err error) {
	node, err := b.fleet.StartFoxtail(ctx)
	if err == nil {
		three, err = b.fleet.StartThree(ctx)
	}
	if err == nil {
		baseline, err = b.baseline(ctx, "--appendonly", "yes", "--appendfsync", "always")
	}
	if err != nil {
		return one, three, baseline, err
	}
	return at("one node", node), three, baseline, nil
}

// fill sets all keys of the usual loads at each contender.
func (b *bench) fill(ctx context.Context, all ...contender) error {
	for _, who := range all {
		if who.addr == "" {
			continue
		}
		if err := load.Fill(ctx, who.addr, b.keys, 64); err != nil {
			return fmt.Errorf("%s: %w", who.name, err)
		}
	}
	return nil
}

// metric is one figure of a reading.
type metric struct {
	name, unit string
	value      float64
}

// readings are what alternating rounds found.
type readings struct {
	values map[string][]float64 // by contender and metric, in the order of rounds
	noise  string
}

func (r readings) of(who contender, metric string) []float64 { return r.values[who.name+" "+metric] }

// alternate lets all contenders take turns: A B A B. cell names what read measures.
func (b *bench) alternate(ctx context.Context, cell string, all []contender, read func(who contender) ([]metric, error)) (readings, error) {
	out := readings{values: map[string][]float64{}}
	var processes []*server.Process
	for _, who := range all {
		processes = append(processes, who.processes...)
	}
	meter := server.Watch(processes)
	for round := range b.rounds {
		for _, who := range all {
			if who.addr == "" {
				continue
			}
			metrics, err := read(who)
			if ctx.Err() != nil {
				return out, ctx.Err()
			}
			if err != nil {
				return out, fmt.Errorf("%s: %w", who.name, err)
			}
			for _, m := range metrics {
				key := who.name + " " + m.name
				out.values[key] = append(out.values[key], m.value)
				b.book.Sample(report.Sample{Group: b.group, Cell: cell, Who: who.name, Round: round + 1, Metric: m.name, Unit: m.unit, Value: m.value})
			}
		}
	}
	noise, err := meter.Stop()
	out.noise = noise.String()
	return out, err
}

// cell is a closed loop, the same for all contenders. Without Requests there are as
// many as fit into a reading.
type cell struct {
	name string
	load.Closed
	empty bool // each reading begins with an empty database
}

func (b *bench) cell(test string, pipeline int) cell {
	return cell{name: fmt.Sprintf("%s P%d", display(test), pipeline), Closed: load.Closed{Test: test, Clients: 50, Pipeline: pipeline, Keys: b.keys, Size: 64, Threads: max(1, runtime.NumCPU()-1)}}
}

// Metrics of a closed loop.
const (
	throughput = "throughput"
	serverCPU  = "server CPU"
	serverBusy = "server busy" // of the busiest process; 1: it never had to wait for work
	clientBusy = "client busy" // of the load generator
)

// saturated is how busy a process is, at least, that has no time for more requests.
const saturated = 0.8

// limit says who kept the requests a second from being more. In a closed loop, those that
// the client has no work with wait for the server, its disk, or the other nodes.
func (r readings) limit(who contender) string {
	server, client := report.Median(r.of(who, serverBusy)) >= saturated, report.Median(r.of(who, clientBusy)) >= saturated
	switch {
	case !client:
		return "server"
	case server:
		return "both"
	}
	return "client"
}

// closedRow is ratioRow for closed loops: with CPU, and who the limit was.
func (r readings) closedRow(name string, goal report.Goal, us, them contender) report.Row {
	cpu, theirCPU := r.of(us, serverCPU), r.of(them, serverCPU)
	row := ratioRow(name, goal, "/s", us, r.of(us, throughput), them, r.of(them, throughput))
	row.Noise, row.Ours, row.Limit = r.noise, row.Ours+cpuText(cpu), r.limit(us)
	if len(theirCPU) > 0 {
		row.CPU, row.Theirs = report.Median(ratio(theirCPU, cpu)), row.Theirs+cpuText(theirCPU)
		if limit := r.limit(them); limit != row.Limit {
			row.Limit += ", " + them.name + ": " + limit
		}
	}
	return row
}

// race measures a closed loop at all contenders, in alternating rounds.
func (b *bench) race(ctx context.Context, c cell, all ...contender) (readings, error) {
	requests := map[string]int{}
	for _, who := range all {
		if who.addr == "" {
			continue
		}
		probe := c // to warm up, and to know how many requests to make
		probe.Requests = max(c.Clients*c.Pipeline, 2000*min(c.Pipeline, 16))
		r, err := b.read(ctx, probe, who)
		if err != nil {
			return readings{}, fmt.Errorf("%s: %w", who.name, err)
		}
		if requests[who.name] = c.Requests; c.Requests == 0 {
			requests[who.name] = max(c.Clients*c.Pipeline, int(r[0].value*b.reading.Seconds()))
		}
	}
	return b.alternate(ctx, c.name, all, func(who contender) ([]metric, error) {
		run := c
		run.Requests = requests[who.name]
		return b.read(ctx, run, who)
	})
}

// read takes one reading of a closed loop: throughput, then the other metrics.
func (b *bench) read(ctx context.Context, c cell, who contender) ([]metric, error) {
	if c.empty {
		if _, err := client.Ask(ctx, who.addr, nil, []string{"FLUSHALL"}); err != nil {
			return nil, err
		}
	}
	before, err := server.Used(who.processes)
	if err != nil {
		return nil, err
	}
	r, err := b.load(ctx, c.Closed, who)
	if err == nil && who.settle != nil {
		err = who.settle()
	}
	if err != nil {
		return nil, err
	}
	after, err := server.Used(who.processes)
	if err != nil {
		return nil, err
	}
	cpu, busiest, client := after.Since(before, c.Threads)
	return []metric{
		{throughput, "1/s", r.PerSecond()}, {serverCPU, "ns/op", float64(cpu) / float64(r.Ops)},
		{serverBusy, "", busiest}, {clientBusy, "", client},
	}, nil
}

// load runs a closed loop.
func (b *bench) load(ctx context.Context, c load.Closed, who contender) (load.Result, error) {
	c.Addr, c.TLS = who.addr, who.secure
	if who.once {
		session, err := client.Ask(ctx, who.addr, nil, []string{"ONCE", "NEW"})
		if err != nil {
			return load.Result{}, err
		}
		c.Once = session.Str
	}
	switch {
	case who.second != "":
		return b.halves(ctx, c, who)
	case who.name == etcd:
		return c.Etcd(ctx)
	case b.generator == "redis-benchmark":
		return c.RedisBenchmark(ctx)
	}
	return c.Run(ctx)
}

// entry is a contender and its row in a comparison.
type entry struct {
	contender
	row  string // before the cell's name
	goal report.Goal
}

// compare races the entries and the baseline. Each entry gets a row and bars in the
// chart. Without a baseline rows are absolute. A cell that fails is a row, too.
func (b *bench) compare(ctx context.Context, c cell, chart *report.Chart, baseline contender, entries ...entry) error {
	var all []contender
	for _, e := range entries {
		all = append(all, e.contender)
	}
	out, err := b.race(ctx, c, append(all, baseline)...)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, e := range entries {
		if err != nil {
			b.row(report.Row{Name: e.row + c.name, Err: err})
			continue
		}
		b.row(out.closedRow(e.row+c.name, e.goal, e.contender, baseline))
		faster := ratio(out.of(e.contender, throughput), out.of(baseline, throughput))
		switch {
		case len(faster) == 0:
		case len(entries) > 1:
			chart.Bar(e.name, c.name, report.At(0, faster))
		default:
			chart.Bar(throughput, c.name, report.At(0, faster))
			chart.Bar("requests per server CPU", c.name, report.At(0, ratio(out.of(baseline, serverCPU), out.of(e.contender, serverCPU))))
		}
	}
	return nil
}

func cpuText(ns []float64) string {
	if median := report.Median(ns); median > 0 {
		return ", " + report.Figure(median/1000) + " µs CPU"
	}
	return "" // of a server that runs already
}

// ratioRow compares two series of readings pair by pair. Without any of theirs the
// row has the absolute figure, and no goal.
func ratioRow(name string, goal report.Goal, unit string, us contender, ours []float64, them contender, theirs []float64) report.Row {
	r := report.Row{Name: name, Value: report.Median(ours), Unit: unit, Ours: report.Amount(report.Median(ours), unit)}
	if len(theirs) > 0 {
		p := report.At(0, ratio(ours, theirs))
		r.Value, r.Low, r.High, r.Unit, r.Goal = p.Y, p.Low, p.High, "x", goal
		r.Theirs = them.name + " " + report.Amount(report.Median(theirs), unit)
	}
	return r
}

// ratio divides pair by pair; a pair with nothing below the line is left out.
func ratio(a, b []float64) (out []float64) {
	for i := range min(len(a), len(b)) {
		if b[i] > 0 {
			out = append(out, a[i]/b[i])
		}
	}
	return out
}

// ratioChart is a chart of ratios to redis-server.
func ratioChart(file, title string) report.Chart {
	return report.Chart{File: file, Title: title, Y: "ratio, redis-server = 1", Line: 1, LineName: "redis-server"}
}
