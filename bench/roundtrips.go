package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	farRoundTrip = 20 * time.Millisecond // long enough for counting round trips by time
	otherReaders = 4
	linkFigure   = "round trip of the link"
)

// addedRoundTrips lists the round-trip times that the proxies add between the nodes.
var addedRoundTrips = []time.Duration{0, time.Millisecond, farRoundTrip}

// chain is a sequence of requests, each of which waits for the reply to the one before.
type chain struct {
	name       string
	send       func(*loneClient) error
	hasReaders bool       // other clients read at the same node, and the figure is the mean instead of the median
	goals      [2]float64 // most round trips allowed at the leader and at a follower; 0 for no goal
}

var chains = []chain{
	{"GET", (*loneClient).get, false, [2]float64{1, 1}},
	{"GET beside other readers", (*loneClient).get, true, [2]float64{1.5, 1.5}},
	{"SET", (*loneClient).set, false, [2]float64{}},
	{"WATCH, GET, EXEC", (*loneClient).transact, false, [2]float64{2, 4}},
}

// figure returns the name of a figure of the chain at the leader (node 0) or at a follower (node 1).
func (c chain) figure(node int, what string) string {
	return c.name + [...]string{" at the leader: ", " at a follower: "}[node] + what
}

func (c chain) statistic() string {
	if c.hasReaders {
		return "mean"
	}
	return "median"
}

// roundTrips holds the state of the benchmark that counts the network round trips of requests in a three-node cluster.
type roundTrips struct {
	*bench
	links   *longLinks
	nodes   []*server.Server // the leader first
	term    int
	cell    time.Duration        // how long each sample is measured
	between time.Duration        // the present round-trip time between nodes
	samples map[string][]float64 // one value for each round so far, by the name of the row
}

// measureRoundTrips measures chains of single requests with 0, 1 and 20 ms of round-trip time between three nodes.
// Each round takes one sample of every figure, so a disturbance of some seconds spoils only one sample of a figure.
func measureRoundTrips(ctx context.Context, b *bench) error {
	links := newLongLinks()
	defer links.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	nodes, err := links.startThree(ctx, b.fleet, 0)
	if err != nil {
		return err
	}

	r := &roundTrips{
		bench: b, links: links, nodes: nodes, term: nodes[0].Term(ctx), cell: min(3*b.reading, time.Second),
		samples: map[string][]float64{},
	}
	for range b.rounds {
		for _, between := range addedRoundTrips {
			r.setRoundTrip(between)
			if err := r.sampleChains(ctx); err != nil {
				return err
			}
		}
	}
	for _, between := range addedRoundTrips {
		r.setRoundTrip(between)
		if err := r.measureContention(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *roundTrips) setRoundTrip(between time.Duration) {
	r.between = between
	r.links.roundTrip.Store(int64(between))
}

// rowName returns the name of a figure, prefixed with the round-trip time between the nodes.
func rowName(between time.Duration, figure string) string {
	return fmt.Sprintf("%d ms: %s", between.Milliseconds(), figure)
}

// record adds the value of row to the samples of its figure, and returns the row with its full name.
func (r *roundTrips) record(row report.Row) report.Row {
	row.Name = rowName(r.between, row.Name)
	r.samples[row.Name] = append(r.samples[row.Name], row.Value)
	r.book.Sample(report.Sample{
		Group: r.group, Cell: row.Name, Who: foxtail, Round: len(r.samples[row.Name]), Metric: "value",
		Unit: row.Unit, Value: row.Value,
	})
	return row
}

// report adds a recorded row to the table.
func (r *roundTrips) report(ctx context.Context, row report.Row) {
	if r.nodes[0].Term(ctx) != r.term {
		row.Noise = "an election may have changed the roles"
	}
	r.row(row)
}

// addSample records the value of a figure in this round. In the last round, it reports the median of all rounds.
func (r *roundTrips) addSample(ctx context.Context, row report.Row) (isLast bool) {
	row = r.record(row)
	values := r.samples[row.Name]
	if len(values) < r.rounds {
		return false
	}
	row.Value = report.Median(values)
	r.report(ctx, row)
	return true
}

// sampleChains takes one sample of the link, and of every chain at the leader and at a follower.
func (r *roundTrips) sampleChains(ctx context.Context) error {
	link, err := r.links.measureRoundTrip(ctx, r.cell/2)
	if err != nil {
		return err
	}
	r.addSample(ctx, report.Row{Name: linkFigure, Value: link, Unit: "ms"})

	for _, c := range chains {
		if err := errors.Join(r.sampleChain(ctx, c, 0), r.sampleChain(ctx, c, 1)); err != nil {
			return err
		}
	}
	return nil
}

// sampleChain measures the request sequence c at the leader (node 0) or at a follower (node 1). After the last sample,
// it estimates the number of round trips as the increase in latency divided by the increase in the link's round-trip
// time, so that CPU and disk time cancel out.
func (r *roundTrips) sampleChain(ctx context.Context, c chain, node int) error {
	processes := []*server.Process{r.nodes[0].Process, r.nodes[1].Process, r.nodes[2].Process}
	cpuBefore, err := server.CPU(processes)
	if err != nil {
		return err
	}
	at := []*server.Server{r.nodes[node]}
	if c.hasReaders {
		at = slices.Repeat(at, 1+otherReaders)
	}
	times, err := r.runClients(ctx, at, r.cell, func(_ int, lone *loneClient) error { return c.send(lone) })
	if err != nil {
		return err
	}
	cpuAfter, err := server.CPU(processes)
	if err != nil {
		return err
	}

	latency := report.Row{Name: c.figure(node, c.statistic()), Value: report.Median(times), Unit: "ms"}
	if c.hasReaders {
		latency.Value = 0
		for _, t := range times {
			latency.Value += t / float64(len(times))
		}
	}
	isLast := r.addSample(ctx, latency)

	switch {
	case r.between == 0 && !c.hasReaders:
		each := micros(cpuAfter-cpuBefore) / float64(len(times))
		r.addSample(ctx, report.Row{Name: c.figure(node, "CPU time of all nodes"), Value: each, Unit: "µs"})
	case r.between == farRoundTrip && isLast:
		trips := math.Round(10*r.increase(latency.Name)/r.increase(linkFigure)) / 10
		row := report.Row{Name: c.figure(node, "round trips"), Value: trips, Goal: atMost(c.goals[node], 0)}
		r.report(ctx, r.record(row))
	}
	return nil
}

// increase returns by how many ms the reported value of a figure grows from no added delay to farRoundTrip.
func (r *roundTrips) increase(figure string) float64 {
	return report.Median(r.samples[rowName(farRoundTrip, figure)]) - report.Median(r.samples[rowName(0, figure)])
}

// measureContention lets one client at each node increment the same key with WATCH, and reports who commits.
func (r *roundTrips) measureContention(ctx context.Context) error {
	key, commits := "contended "+r.between.String(), make([]int, len(r.nodes))
	d := 8 * r.cell // a commit takes several round trips

	_, err := r.runClients(ctx, r.nodes, d, func(i int, lone *loneClient) error {
		isCommitted, err := lone.increment(key)
		if isCommitted {
			commits[i]++
		}
		return err
	})
	if err != nil {
		return err
	}

	total := commits[0] + commits[1] + commits[2]
	if counter, err := r.nodes[0].Ask(ctx, "GET", key); err != nil || counter != strconv.Itoa(total) {
		return errors.Join(err, fmt.Errorf("the counter is %q after %d commits", counter, total))
	}

	for i, who := range []string{"the leader", "follower 1", "follower 2"} {
		r.report(ctx, r.record(report.Row{
			Name: "share of contended commits at " + who, Value: 100 * float64(commits[i]) / float64(total), Unit: "%",
			Goal: atLeast(10, 0), Ours: fmt.Sprintf("%d of %d", commits[i], total),
		}))
	}
	return nil
}

// runClients calls send repeatedly for the duration d, with one client per listed node, and returns the duration of
// every call in ms. Multiple clients pause for a random part of a round trip between calls, because requests in
// lockstep would be batched into the same round trips.
func (r *roundTrips) runClients(ctx context.Context, at []*server.Server, d time.Duration,
	send func(i int, lone *loneClient) error) ([]float64, error) {
	var pauseMax time.Duration
	if len(at) > 1 {
		pauseMax = r.between
	}
	times, errs := make([][]float64, len(at)), make([]error, len(at))
	var clients sync.WaitGroup
	for i, node := range at {
		clients.Go(func() {
			conn, err := net.Dial("tcp", node.Addr)
			errs[i] = err
			if err != nil {
				return
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			lone := &loneClient{conn, bufio.NewReader(conn)}
			times[i], errs[i] = timeEach(d, pauseMax, func() error { return send(i, lone) })
		})
	}
	clients.Wait()
	return slices.Concat(times...), errors.Join(errs...)
}

// timeEach calls f for the time d, and at least once. It returns how long each call took, in ms.
func timeEach(d, pauseMax time.Duration, f func() error) (times []float64, err error) {
	for end := time.Now().Add(d); len(times) == 0 || time.Now().Before(end); time.Sleep(rand.N(pauseMax + 1)) {
		began := time.Now()
		if err := f(); err != nil {
			return nil, err
		}
		times = append(times, millis(time.Since(began)))
	}
	return times, nil
}

// loneClient is a connection that waits for each reply.
type loneClient struct {
	conn    net.Conn
	replies *bufio.Reader
}

// do sends commands in one write, and returns the reply to the last one.
func (c *loneClient) do(commands ...[]string) (v client.Value, err error) {
	var request []byte
	for _, args := range commands {
		request = client.AppendCommand(request, args...)
	}
	if _, err := c.conn.Write(request); err != nil {
		return v, err
	}
	for range commands {
		if v, err = client.ReadReply(c.replies, 1<<10); err != nil {
			return v, err
		}
		if v.IsError() {
			return v, client.ReplyError(v.Str)
		}
	}
	return v, nil
}

func (c *loneClient) get() error {
	_, err := c.do([]string{"GET", "key"})
	return err
}

func (c *loneClient) set() error {
	_, err := c.do([]string{"SET", "key", "value"})
	return err
}

func (c *loneClient) transact() error {
	_, err := c.increment("uncontended")
	return err
}

// increment makes one attempt to increment a key in an optimistic transaction, in three steps as client libraries do.
func (c *loneClient) increment(key string) (isCommitted bool, err error) {
	if _, err := c.do([]string{"WATCH", key}); err != nil {
		return false, err
	}
	v, err := c.do([]string{"GET", key})
	n := 0
	if err == nil && !v.Null {
		n, err = strconv.Atoi(v.Str)
	}
	if err != nil {
		return false, err
	}
	v, err = c.do([]string{"MULTI"}, []string{"SET", key, strconv.Itoa(n + 1)}, []string{"EXEC"})
	return err == nil && !v.Null, err
}
