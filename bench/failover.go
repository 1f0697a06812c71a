package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// measureFailover kills the leader again and again while clients write through
// all nodes. Each client waits for its reply and tries another node when it gets
// none; the outage is the longest time that any of them went without an
// acknowledged write.
func measureFailover(ctx context.Context, b *bench) error {
	nodes, err := b.fleet.StartThree(ctx)
	if err != nil {
		return err
	}

	kills := b.size(3, 30)
	const clients = 12
	writers := make([]*writer, clients)
	var wg sync.WaitGroup
	loadCtx, stop := context.WithCancel(ctx)
	defer wg.Wait()
	defer stop()
	for i := range writers {
		writers[i] = &writer{nodes: nodes, at: i % len(nodes)}
		wg.Go(func() { writers[i].run(loadCtx) })
	}

	var outages []float64
	meter := server.Watch(nil)
	for i := range kills {
		ms, err := killLeader(ctx, nodes, writers)
		if err != nil {
			return fmt.Errorf("kill %d: %w", i+1, err)
		}
		outages = append(outages, ms)
		b.book.Sample(report.Sample{Group: b.group, Cell: "kill -9", Who: "three nodes", Round: i + 1, Metric: "outage", Unit: "ms", Value: ms})
	}
	noise, err := meter.Stop()
	if err != nil {
		return err
	}
	noise.Others = 0 // restarted nodes would be counted as other programs

	text := fmt.Sprintf("%s–%s ms", report.Figure(report.Quantile(outages, 0)), report.Figure(report.Quantile(outages, 1)))
	b.row(report.Row{Name: fmt.Sprintf("outage of a client, median of %d kills", kills), Value: report.Median(outages), Unit: "ms", Goal: atMost(400, 150), Ours: text, Noise: noise.String()})
	b.row(report.Row{Name: "the same, p99", Value: report.Quantile(outages, 0.99), Unit: "ms", Goal: atMost(800, 400), Ours: text, Noise: noise.String()})
	return nil
}

// killLeader kills the leader and returns the longest write outage of any writer, in milliseconds. Before returning,
// it restarts the killed node and waits for the node to rejoin.
func killLeader(ctx context.Context, nodes []*server.Server, writers []*writer) (float64, error) {
	leader, err := leaderOf(ctx, nodes)
	if err != nil {
		return 0, err
	}

	killed := time.Now()
	if err := leader.Kill(); err != nil {
		return 0, err
	}
	var outage time.Duration
	for _, w := range writers {
		gap, err := w.recovered(ctx, killed)
		if err != nil {
			return 0, err
		}
		outage = max(outage, gap)
	}

	if err := leader.Process.Start(); err != nil {
		return 0, err
	}
	for _, n := range nodes {
		if err := n.Joined(ctx, len(nodes)); err != nil {
			return 0, err
		}
	}

	select { // a restarted voter does not take part in elections for a while
	case <-ctx.Done():
	case <-time.After(betweenKills):
	}
	return millis(outage), ctx.Err()
}

// leaderOf waits until some node says that it leads.
func leaderOf(ctx context.Context, nodes []*server.Server) (*server.Server, error) {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for {
		for _, n := range nodes {
			if n.Raft(ctx)["role"] == "leader" {
				return n, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-poll.C:
		}
	}
}

// writer is a client that sends SET continuously, records the time of each acknowledgement, and moves to the next node
// after a failure.
type writer struct {
	nodes []*server.Server
	at    int

	mu   sync.Mutex
	acks []time.Time
}

const (
	replyTimeout = 5 * time.Second
	betweenKills = time.Second            // pause after the killed node has rejoined
	settle       = 100 * time.Millisecond // an outage is over after replies have arrived for this long
)

func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		w.session(ctx)
		w.at = (w.at + 1) % len(w.nodes)
	}
}

// session sends writes over one connection to the current node until an error occurs or ctx ends.
func (w *writer) session(ctx context.Context) {
	c, err := net.DialTimeout("tcp", w.nodes[w.at].Addr, replyTimeout)
	if err != nil {
		return
	}
	defer c.Close()

	replies, rnd, set := load.NewReader(c), rand.New(rand.NewPCG(rand.Uint64(), 0)), load.Set(10_000, 64)
	var buf []byte
	for ctx.Err() == nil {
		buf = set(buf[:0], rnd)
		if c.SetDeadline(time.Now().Add(replyTimeout)) != nil {
			return
		}
		if _, err := c.Write(buf); err != nil {
			return
		}
		if err := replies.Skip(); err != nil {
			if reply, ok := err.(client.ReplyError); ok && reply.Code() == "UNCERTAIN" {
				continue // a SET may be sent again
			}
			return
		}

		w.mu.Lock()
		w.acks = append(w.acks, time.Now())
		w.mu.Unlock()
	}
}

// recovered waits until writes are steadily acknowledged again. It returns the longest interval without an
// acknowledgement since the leader was killed.
func (w *writer) recovered(ctx context.Context, killed time.Time) (gap time.Duration, err error) {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for {
		w.mu.Lock()
		acks := w.acks
		w.mu.Unlock()

		// The scan runs from the newest acknowledgement back to the kill, where the first interval begins.
		last, gapEnd := killed, killed
		gap = 0
		for i := len(acks) - 1; i >= 0 && acks[i].After(killed); i-- {
			since := killed
			if i > 0 && acks[i-1].After(killed) {
				since = acks[i-1]
			}
			if d := acks[i].Sub(since); d > gap {
				gap, gapEnd = d, acks[i]
			}
			if acks[i].After(last) {
				last = acks[i]
			}
		}

		// A follower may briefly keep acknowledging writes that were committed before the kill, so the first replies
		// do not prove recovery.
		if gap > 0 && last.Sub(gapEnd) > settle && time.Since(killed) > 2*settle {
			return gap, nil
		}

		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-poll.C:
		}
	}
}
