package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/liveness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// While a fault of one node holds, the other nodes must give normal service (T7). The speed of this machine is unknown
// and may change, so the bounds follow the latency before the fault, and the present latency of a command that needs
// no other node.
const (
	livenessWindow = time.Second
	latencyFloor   = 50 * time.Millisecond // a mean latency below this is always normal
	slowdownMax    = 4                     // permitted ratio of the mean latency to the latency before the fault
	localRequests  = 10                    // allowance for CPU contention, in multiples of the latency of ECHO
	worstFactor    = 10                    // permitted ratio of the slowest request to the bound on the mean
	probePause     = 10 * time.Millisecond
)

var probeValue = strings.Repeat("x", 1<<10)

// prober sends one request at a time to a node, over a connection that it keeps.
type prober struct {
	node *process.Node
	conn *process.Conn
}

func (p *prober) do(args ...string) (err error) {
	if p.conn == nil {
		if p.conn, err = process.Dial(p.node.Addr()); err != nil {
			return err
		}
	}
	v, err := p.conn.Do(args...)
	if err != nil {
		p.close()
	} else if v.IsError() {
		err = errors.New(v.Str)
	}
	return err
}

func (p *prober) close() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// writeAndRead sends a SET and then a GET. The liveness check measures the pair as one request.
func (p *prober) writeAndRead() error {
	key := "liveness" + strconv.Itoa(p.node.Port)
	if err := p.do("SET", key, probeValue); err != nil {
		return err
	}
	return p.do("GET", key)
}

// normalLatency returns the time of a write and a read at the slowest node. REQUIRES: no fault holds.
func (r *run) normalLatency() (slowest time.Duration, err error) {
	for _, n := range r.allNodes() {
		p := prober{node: n}
		began := time.Now()
		err = errors.Join(err, n.WaitFor("a write and a read", p.writeAndRead))
		slowest = max(slowest, time.Since(began))
		p.close()
	}
	return slowest, err
}

// checkLiveness waits for a window of normal service at all nodes but the faulty one.
func (s *step) checkLiveness(ctx context.Context, faulty int, normal time.Duration) error {
	began := time.Now()
	watch := liveness.Watch{}
	clients := map[*prober]*liveness.Client{}
	for _, n := range slices.Delete(s.allNodes(), faulty, faulty+1) {
		p := &prober{node: n}
		defer p.close()
		clients[p] = watch.Add(0, "the client at "+n.Name)
	}

	for local := time.Duration(0); ctx.Err() == nil; sleep(ctx, probePause) {
		for p, client := range clients {
			// local is a moving average of the time for ECHO, which needs no other node. The bounds therefore grow on a
			// busy machine.
			sent := time.Now()
			if p.do("ECHO", "") == nil {
				local += (time.Since(sent) - local) / 4
			}
			mean := latencyFloor + slowdownMax*normal + localRequests*local
			watch.Bounds = liveness.Bounds{Window: livenessWindow, Mean: mean, Worst: worstFactor * mean}

			client.Sent(time.Since(began))
			err := p.writeAndRead()
			client.Done(time.Since(began), err)
		}

		switch err := watch.Check(time.Since(began)); {
		case err == nil:
			s.note("normal service after %v", (time.Since(began) - livenessWindow).Round(100*time.Millisecond))
			return nil
		case time.Since(began) > process.WaitMax:
			return fmt.Errorf("T7: the nodes without a fault gave no normal service in %v: %w", process.WaitMax, err)
		}
	}
	return ctx.Err()
}
