package load

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/precise"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Open is an open loop: requests leave on a fixed schedule, spread over the
// clients, whether or not replies come. Latency counts from the scheduled moment,
// so that a server that stalls is charged for every request it delayed (no
// coordinated omission).
type Open struct {
	Addr    string
	DB      int
	Clients int
	Rate    float64 // total requests per second
	Command Command
	For     time.Duration
	Skip    time.Duration // initial warm-up period, whose latencies are not recorded

	// Until ends the load before For has passed, once the channel is closed. Until may be nil.
	Until <-chan struct{}

	// IsRandom spaces the requests as independent users do (a Poisson process), instead of evenly.
	IsRandom bool

	TLS          *tls.Config // nil for plain TCP
	CountsErrors bool        // an error reply counts in Result.Failed, instead of failing the run
}

const (
	// replyTimeout is how long replies are waited for after the last request.
	replyTimeout = 10 * time.Second
	// pendingMax is the number of unanswered requests on one connection at which the sender blocks.
	pendingMax = 1 << 16
)

// Run sends requests at the fixed rate and returns their latencies. The result's Elapsed is the scheduled duration,
// l.For, even if l.Until ends the load earlier.
func (l Open) Run(ctx context.Context) (Result, error) {
	sum := Result{Elapsed: l.For}
	conns, err := Closed{Addr: l.Addr, DB: l.DB, Clients: l.Clients, TLS: l.TLS}.dial(ctx)
	if err != nil {
		return sum, err
	}
	defer closeAll(conns)
	defer context.AfterFunc(ctx, func() { closeAll(conns) })()

	addProcessors(1)
	defer addProcessors(-1)

	began := time.Now()
	lines := make([]*line, len(conns))
	var wg sync.WaitGroup
	for i, c := range conns {
		lines[i] = &line{Conn: c, due: make(chan time.Duration, pendingMax), Result: Result{Latency: newHistogram()}}
		wg.Go(func() { lines[i].receive(began, l) })
	}

	sent, err := l.send(lines, began)
	for _, line := range lines {
		close(line.due)
		err = errors.Join(err, line.SetReadDeadline(time.Now().Add(replyTimeout)))
	}
	wg.Wait()

	for _, line := range lines {
		sum.Add(line.Result)
		err = errors.Join(err, line.err)
	}
	if err != nil {
		err = fmt.Errorf("%d of %d requests had a reply: %w", sum.Ops, sent, err)
	}
	return sum, err
}

var processorsMu sync.Mutex

// addProcessors changes GOMAXPROCS by n. Each sender needs a processor of its own, because it keeps the processor
// during its short sleeps. Two senders on two processors would delay the reading of replies by about 20 ms, and that
// delay would count as the server's latency.
func addProcessors(n int) {
	processorsMu.Lock()
	defer processorsMu.Unlock()
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + n)
}

// send writes each request at its scheduled time, from a dedicated thread.
func (l Open) send(lines []*line, began time.Time) (sent int, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := precise.SetTimerSlack(time.Nanosecond); err != nil {
		return 0, err
	}
	defer precise.SetTimerSlack(0)

	// step is the mean interval between requests in nanoseconds, and steps is the schedule's time in such intervals.
	rnd, step := newRand(), float64(time.Second)/l.Rate
	var buf []byte
	for steps := 0.0; ; steps += l.gap(rnd) {
		due := time.Duration(steps * step)
		if due >= l.For || l.isStopped() {
			return sent, nil
		}
		precise.SleepUntil(began.Add(due))
		line := lines[sent%len(lines)]
		buf = l.Command(buf[:0], rnd)
		line.due <- due
		if _, err := line.Write(buf); err != nil {
			return sent, err
		}
		sent++
	}
}

func (l Open) isStopped() bool {
	select {
	case <-l.Until:
		return true
	default:
		return false
	}
}

// gap returns the time until the next request, as a multiple of the mean time between requests.
func (l Open) gap(rnd *rand.Rand) float64 {
	if l.IsRandom {
		return rnd.ExpFloat64()
	}
	return 1
}

// line is one connection of a fixed-rate workload, with its unanswered requests and its results.
type line struct {
	net.Conn
	due chan time.Duration // scheduled send time of each unanswered request
	err error
	Result
}

// receive reads the connection's replies and records their latencies. After an error it keeps draining l.due, so that
// the sender does not block.
func (l *line) receive(began time.Time, load Open) {
	replies := NewReader(l)
	for due := range l.due {
		if l.err != nil {
			continue
		}
		err := replies.Skip()
		if _, isReply := errors.AsType[client.ReplyError](err); isReply && load.CountsErrors {
			l.Failed++
		} else if err != nil {
			l.err = err
			continue
		}
		l.Ops++
		if due >= load.Skip {
			l.record(time.Since(began) - due)
		}
	}
}
