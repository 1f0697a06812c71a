package sim

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/liveness"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// probes are the clients whose requests the liveness phase measures.
type probes struct {
	liveness.Watch
	all       []*probe
	isStopped bool
}

// probe is a client that measures liveness by alternating writes and reads at one node. It has no timeout, so a lost
// request fails the run.
type probe struct {
	asyncClient
	set     *probes
	record  *liveness.Client
	direct  *stateChecker // the group that the probe calls directly; nil if the probe uses RESP
	db      int           // database that the probe selects
	sent    int
	selects bool // the request under way is the SELECT of a new connection
}

const (
	probePause = 40 * time.Millisecond

	// longScript runs for more than scriptSteps steps, so a log entry must decide whether it is kept or killed.
	longScript = "redis.call('SET', KEYS[1], ARGV[1]) for i = 1, 200 do end return 1"
)

var probeValue = strings.Repeat("x", 3*partBytes)

// startProbes starts clients at each of the nodes, which together use every data group.
func (w *world) startProbes(nodes []*proc) *probes {
	s := &probes{Watch: liveness.Watch{Bounds: w.normalService()}}
	for _, p := range nodes {
		if w.sessions {
			s.start(p, &probe{}, "database 0")
		}
		if w.shards { // databases 1 and 2 stay on the shards with these numbers
			s.start(p, &probe{db: int(sessionsGroup + otherShard - p.group())}, "the other shard")
		}
		for _, b := range w.load.direct() {
			s.start(p, &probe{direct: b}, fmt.Sprint("group ", b.group))
		}
	}
	return s
}

func (s *probes) start(p *proc, c *probe, target string) {
	c.asyncClient = asyncClient{w: p.w, rand: p.w.rng("probe", len(s.all)), of: c, p: p}
	c.set = s
	c.record = s.Add(p.w.now, fmt.Sprintf("the client of %s at node %d", target, p.i))
	s.all = append(s.all, c)
	c.then(between(c.rand, 0, probePause), c.next)
}

func (s *probes) stop() {
	s.isStopped = true
	for _, c := range s.all {
		c.hangUp()
	}
}

// next sends the probe's next request. Reads and writes alternate, and every fourth write over RESP is a long script.
func (c *probe) next() {
	if c.set.isStopped {
		return
	}
	c.record.Sent(c.w.now)
	c.sent++
	key := "probe" + strconv.Itoa(c.p.i)
	switch {
	case c.p.node == nil:
		c.dropped()
	case c.direct != nil:
		c.callGroup()
	case c.sock == nil:
		c.w.net.connect(c.w.outside, c.p, c.p.acceptClient, c.connected)
	case c.sent%2 == 1:
		c.send([]string{"GET", key})
	case c.sent%8 == 2:
		c.send([]string{"EVAL", longScript, "1", key, probeValue})
	default:
		c.send([]string{"SET", key, probeValue})
	}
}

// callGroup sends the probe's next read or write directly to cluster.Node, without RESP.
func (c *probe) callGroup() {
	l := c.w.load
	o := l.readOf(l.key(c.direct, history.Register, c.p.i))
	if c.sent%2 == 0 {
		o.Kind, o.Arg = history.Write, probeValue
		l.named(o)
	}
	o.p = c.p
	o.onEnd = func() {
		if o.state != done {
			c.finish(fmt.Errorf("%v has no result", o))
			return
		}
		c.finish(nil)
	}
	l.send(o)
}

func (c *probe) connected(sock *socket, err error) socketHandler {
	c.sock = sock
	if err != nil || c.set.isStopped {
		c.dropped()
		return nil
	}
	c.selects = true
	c.then(0, func() { c.send([]string{"SELECT", strconv.Itoa(c.db)}) })
	return &c.asyncClient
}

func (c *probe) received(v respclient.Value) {
	selected := c.selects
	switch c.selects = false; {
	case !v.IsError():
		c.finish(nil)
	case c.w.evicts && strings.Contains(v.Str, "OOM"): // another client has set a limit, which is no fault of a node
		c.set.Disturb(c.w.now, "the memory is full")
		c.send([]string{"CONFIG", "SET", "maxmemory", "0"})
	default:
		if selected {
			c.hangUp()
		}
		c.finish(errors.New(v.Str))
	}
}

func (c *probe) dropped() {
	c.hangUp()
	c.finish(io.EOF)
}

func (c *probe) finish(err error) {
	c.record.Done(c.w.now, err)
	c.then(probePause, c.next)
}
