package sim

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// A scenario is a run without random faults and without random clients. A script makes each step, and waits for the
// state that the next step needs, so a scenario tests the same situation after every change of the code.
type scenario struct{ *world }

// layout describes the cluster of a scenario. With four nodes, the fourth node is a learner.
type layout struct {
	mode   Mode
	nodes  int
	shards bool // add a second shard with as many nodes, which owns database 2

	isLarge bool // buffers and logs are sized for large values, and the nodes have a memory limit

	seedOffset int // added to the flag -seed, for a scenario that is played with several seeds
}

// newScenarioWorld returns the machines of a layout, before any node has started.
func newScenarioWorld(l layout) *world {
	w := &world{opt: Options{Seed: *seed}, mode: l.mode, size: l.nodes, groups: 1, sessions: true, cfg: knobs{
		snapshotBytes: 32 << 10, tailEntries: 8, segmentBytes: 128 << 10, sendBuffer: 64 << 10,
		syncCost: time.Millisecond, netDelay: 5 * time.Millisecond, graceBytes: 16 << 10, partBytes: partBytes,
	}}
	w.opt.Seed += uint64(l.seedOffset)
	if l.isLarge {
		w.cfg.snapshotBytes, w.cfg.sendBuffer, w.cfg.partBytes, w.cfg.reserve = 4<<20, 256<<10, 1<<20, 4<<20
	}
	if *follow {
		w.opt.Trace, w.opt.Debug = os.Stdout, true
	}
	w.addMachines()
	if l.shards {
		w.addShard()
	}
	w.load, w.lockers, w.faults = newLoad(w), &lockers{w: w}, newFaults(w)
	w.faults.holding = true
	return w
}

// play forms a cluster and runs a script. The faults of the script last until the script calls faults.release.
func play(t *testing.T, l layout, script func(s scenario)) {
	t.Helper()
	playIn(t, newScenarioWorld(l), script)
}

// playIn is like play, for machines that the caller has adjusted.
func playIn(t *testing.T, w *world, script func(s scenario)) {
	t.Helper()
	r := w.perform(func() {
		w.form()
		w.placeAuditDatabase()
		script(scenario{w})
	})
	if r.Err != nil {
		t.Fatalf("the end of the trace:\n%s\nscenario failed: %v", strings.Join(r.Tail, "\n"), r.Err)
	}
}

// nodesOf returns the nodes that have the given role in a Raft group.
func (s scenario) nodesOf(group uint32, role string) (nodes []*proc) {
	for _, p := range s.load.procs() {
		p.look()
		if p.of(group).Role == role {
			nodes = append(nodes, p)
		}
	}
	return nodes
}

// voters returns the leader and two followers of a data group.
func (s scenario) voters(group uint32) (leader, a, b *proc) {
	followers := s.nodesOf(group, "follower")
	return s.leader(group), followers[0], followers[1]
}

func (s scenario) cutOff(p *proc) { s.faults.cutPaths(p, true, true, s.faults.others(p)...) }

// requireService fails the scenario unless the given nodes are a quorum and soon serve requests with normal latency.
func (s scenario) requireService(healthy ...*proc) {
	for _, p := range s.load.procs() { // The last sample of a status may precede a change of the voters.
		p.look()
	}
	q := &quorum{w: s.world, healed: healthy, rest: s.faults.others(healthy...)}
	q.awaitService()
	if len(q.healed) > len(healthy) {
		s.failf("nodes %v are no quorum\n%s", numbersOf(healthy), s.describe())
	}
}

// scriptedClient is a client connection that the script of a scenario controls.
type scriptedClient struct {
	userConn
	replies []string // the replies that the script has not consumed yet
}

func (s scenario) connect(p *proc) *scriptedClient {
	c := &scriptedClient{}
	c.asyncClient = asyncClient{w: s.world, rand: s.rng("scripted", p.i), of: c, p: p}
	c.onReply = func(v respclient.Value) { c.replies = append(c.replies, history.ReplyText(v)) }
	c.onDrop = func() { c.hangUp(); c.replies = append(c.replies, "-closed") }
	c.dial(func() {})
	s.until("a client connects", dialTimeout, func() bool { return c.sock != nil })
	return c
}

func (c *scriptedClient) dial(then func()) {
	c.w.net.connect(c.w.outside, c.p, c.p.acceptClient, func(sock *socket, err error) socketHandler {
		c.sock = sock
		if err != nil {
			c.w.failf("node %d accepts no client: %v", c.p.i, err)
		}
		c.then(0, then)
		return c
	})
}

// do sends a command and waits for the reply.
func (c *scriptedClient) do(args ...string) (reply string) {
	c.send(args)
	c.w.until("a reply to "+args[0], giveUpAfter, func() bool { return len(c.replies) > 0 })
	reply, c.replies = c.replies[0], c.replies[1:]
	return reply
}

func (c *scriptedClient) expect(want string, args ...string) {
	if got := c.do(args...); got != want {
		c.w.failf("node %d replies %q to %s, want %q\n%s", c.p.i, short(got), args[0], short(want), c.w.describe())
	}
}

// fill writes more keys than the log keeps after a snapshot.
func (c *scriptedClient) fill() {
	for i := range 100 {
		c.expect(history.OK, "SET", "key"+strconv.Itoa(i), probeValue)
	}
}

// startWriters starts a client at each node that writes without a pause. The returned function runs the cluster for the
// given time, and returns the acknowledged writes per second.
func (s scenario) startWriters(value string, nodes ...*proc) (measure func(time.Duration) float64) {
	acknowledged := 0
	for _, p := range nodes {
		c := s.connect(p)
		write := func() { c.send([]string{"SET", "key" + strconv.Itoa(acknowledged%50), value}) }
		c.onDrop = func() { c.hangUp(); c.dial(write) }
		c.onReply = func(v respclient.Value) {
			if !v.IsError() {
				acknowledged++
			}
			write()
		}
		write()
	}
	return func(d time.Duration) float64 {
		before := acknowledged
		s.runFor(d)
		return float64(acknowledged-before) / d.Seconds()
	}
}
