package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"runtime"
	"slices"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// contender is a server or cluster under measurement: the address that receives requests, and the processes whose CPU
// time is counted. The zero value stands for a server that is not installed, which measurements skip.
type contender struct {
	name, addr string
	processes  []*server.Process
	servers    []*server.Server
	second     string // if set, half of the clients use database 1 at this address
	once       bool   // wrap each request in the ONCE command

	secure *tls.Config // TLS configuration of the clients; nil for plain TCP

	// settle, if not nil, waits for work that continues after the replies, such as replication, so that its CPU time
	// is counted.
	settle func() error
}

// at returns a contender (a benchmark target) that receives requests at the first server and counts the CPU time of
// all the servers.
func at(name string, servers ...*server.Server) contender {
	c := contender{name: name, addr: servers[0].Addr, secure: servers[0].TLS, servers: servers}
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

// durable starts a single node, a three-node cluster and, if installed, a redis-server. All of them fsync every write.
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

// fill writes the keys of the standard workloads, with 64-byte values, to each of the given servers.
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

// metric is one named value that a benchmark round measured, such as the throughput.
type metric struct {
	name, unit string
	value      float64
}

// readings holds the metrics of all rounds of a comparison between servers.
type readings struct {
	values map[string][]float64 // keyed by server name and metric name; one value per round
	noise  string
}

func (r readings) of(who contender, metric string) []float64 { return r.values[who.name+" "+metric] }

// alternate calls read for each server in turn (A B A B) for b.rounds rounds, and collects the metrics. The argument
// cell is the workload's name in the recorded samples.
// A contender without an address is not installed, and is skipped.
func (b *bench) alternate(ctx context.Context, cell string, all []contender, read func(who contender) ([]metric, error)) (readings, error) {
	out := readings{values: map[string][]float64{}}
	var processes []*server.Process
	for _, who := range all {
		for _, p := range who.processes {
			if !slices.Contains(processes, p) { // contenders may share processes, and counting twice would hide noise
				processes = append(processes, p)
			}
		}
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

// cell is a named closed-loop workload that runs against every compared server. If Requests is 0, the number of
// requests is chosen so that one round lasts the configured time.
type cell struct {
	name string
	load.Closed
	empty bool // run FLUSHALL before each round
}

func (b *bench) cell(test string, pipeline int) cell {
	return cell{name: fmt.Sprintf("%s P%d", display(test), pipeline), Closed: load.Closed{Test: test, Clients: 50, Pipeline: pipeline, Keys: b.keys, Size: 64, Threads: max(1, runtime.NumCPU()-1)}}
}

// These are the names of the metrics that a throughput benchmark records in each round.
const (
	throughput = "throughput"
	serverCPU  = "server CPU"
	serverBusy = "server busy" // utilization of the busiest server process, from 0 to 1
	clientBusy = "client busy" // utilization of the load generator
)

// saturated is the utilization at or above which a process counts as a bottleneck.
const saturated = 0.8

// limit names the throughput bottleneck: "client", "server" or "both". If the load generator of a closed loop is not
// saturated, it is waiting for the server, its disk or its peers, so the result is "server".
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

// closedRow returns a report row that compares two servers under a closed-loop workload. The row has the throughput
// ratio, the CPU time ratio and the bottleneck.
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

// race warms up the given servers, and then measures the workload c on each of them in alternating rounds.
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
		requests[who.name] = c.Requests
		if c.Requests == 0 {
			// The first metric is the probe's throughput, so this many requests take about b.reading.
			requests[who.name] = max(c.Clients*c.Pipeline, int(r[0].value*b.reading.Seconds()))
		}
	}

	return b.alternate(ctx, c.name, all, func(who contender) ([]metric, error) {
		run := c
		run.Requests = requests[who.name]
		return b.read(ctx, run, who)
	})
}

// read runs the workload c once against a server. It returns, in this order, the throughput, the server's CPU time per
// request, and the utilization of the server and of the client.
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

// load runs the closed-loop workload c against a server, with the load generator that suits the server and the
// options.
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

// entry is a server in a comparison, with the label and the goal of its report row.
type entry struct {
	contender
	row  string // prefix of the row's name, which the workload's name follows
	goal report.Goal
}

// compare measures the workload c on each entry and on the baseline server, and adds a report row for each entry.
// Without a baseline, the rows show absolute values. A failed workload is reported in the rows, not as an error.
func (b *bench) compare(ctx context.Context, c cell, baseline contender, entries ...entry) error {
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
	}
	return nil
}

func cpuText(ns []float64) string {
	if median := report.Median(ns); median > 0 {
		return ", " + report.Figure(median/1000) + " µs CPU"
	}
	return "" // the CPU time of an externally started server is unknown
}

// ratioRow returns a report row with the median of the ratios ours[i]/theirs[i]. If the slice theirs is empty, the row
// shows the absolute median and has no goal.
func ratioRow(name string, goal report.Goal, unit string, us contender, ours []float64, them contender, theirs []float64) report.Row {
	r := report.Row{Name: name, Value: report.Median(ours), Unit: unit, Ours: report.Amount(report.Median(ours), unit)}
	if len(theirs) > 0 {
		setRatios(&r, goal, ratio(ours, theirs))
		r.Theirs = them.name + " " + report.Amount(report.Median(theirs), unit)
	}
	return r
}

// setRatios makes the row show the median and the range of the rounds' ratios, and gives the row its goal.
func setRatios(r *report.Row, goal report.Goal, ratios []float64) {
	r.Value, r.Unit, r.Goal = report.Median(ratios), "x", goal
	r.Low, r.High = report.Quantile(ratios, 0), report.Quantile(ratios, 1)
}

// ratio returns a[i]/b[i] for each i, and omits the pairs whose divisor is not positive.
func ratio(a, b []float64) (out []float64) {
	for i := range min(len(a), len(b)) {
		if b[i] > 0 {
			out = append(out, a[i]/b[i])
		}
	}
	return out
}
