package sim

import (
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history/vectorsets"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a few clients change vector sets and search them at any node. Package vectorsets checks the replies. The
// sets get links from a small size on, and these are part of the state that all nodes compare (C6).

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions || w.source != nil || w.rng("vectors", 0).IntN(2) == 0 {
			return nil
		}
		w.vectors = &vectorClients{w: w}
		for i := range vectorClientsCount {
			c := &vectorClient{x: w.vectors, asyncClient: asyncClient{w: w, rand: w.rng("vector client", i)}}
			c.of = c
			w.vectors.all = append(w.vectors.all, c)
		}
		return w.vectors
	})
}

const vectorClientsCount = 3

type vectorClients struct {
	w       *world
	all     []*vectorClient
	history vectorsets.History
	stopped bool
}

func (x *vectorClients) start() {
	for _, c := range x.all {
		c.again()
	}
}

// end stops the workload, and waits until each client has queried each vector set a final time.
func (x *vectorClients) end() {
	x.stopped = true
	x.w.until("the last queries for vectors have replies", settleLimit, func() bool {
		for _, c := range x.all {
			if c.lastAnswered < len(vectorsets.Keys) {
				return false
			}
		}
		return true
	})
}

// check verifies the query history and each node's vector graphs. It runs after the leaders have linked all vectors.
func (x *vectorClients) check() {
	w := x.w
	if err := x.history.Check(w.lostSince(w.checkers[0])); err != nil {
		w.failf("%v", err)
	}
	edits := uint64(0)
	for _, p := range w.procs {
		if p.used && p.core != nil {
			p.machines[p.group()].checkLinks()
			edits = max(edits, p.core.State().Stats().LinkEdits)
		}
	}
	w.trace.add(0, "vectors", "%d queries, %d edits of links", x.history.Answered, edits)
}

// checkLinks fails the run unless the graph of each vector set is consistent, and the node tracks every set whose
// graph still needs updates.
func (m *machine) checkLinks() {
	if m.p.w.vectors == nil {
		return
	}
	if err := m.state().Links.Check(); err != nil {
		m.p.w.failf("node %d after entry %d: the links of a vector set are wrong: %v", m.p.i, m.given, err)
	}
}

// watchEdits checks that graph edits do not modify a vector set other than the set for which they were computed. Call
// it before applying the entry data, and call the returned function afterwards. Only entries that consist entirely of
// such outdated edits are checked.
func (m *machine) watchEdits(data []byte) (after func()) {
	after = func() {}
	if m.p.w.vectors == nil || m.behind == nil || m.p.core.IsBehind() {
		return after
	}
	e := m.state()
	changes, _ := engine.Changes(data) // Apply reports decoding errors
	for _, c := range changes {
		if !c.Links || e.Links.IdentityAt(c.Args[0]) == c.Set {
			return after
		}
	}
	if len(changes) == 0 {
		return after
	}
	before := e.Stats().LinkEdits
	return func() {
		if e.Stats().LinkEdits != before {
			m.p.w.failf("node %d: entry %d changes another vector set than its links were chosen for", m.p.i, m.given)
		}
	}
}

// vectorClient is a client that changes and searches vector sets, with one request at a time.
type vectorClient struct {
	asyncClient
	x            *vectorClients
	asked        *vectorsets.Request // the request in progress, or nil
	isLast       bool                // the client has begun its final queries
	lastAnswered int
}

func (c *vectorClient) again() { c.then(c.w.load.think(c.rand), c.next) }

func (c *vectorClient) next() {
	switch h := &c.x.history; {
	case c.sock == nil:
		c.connect(c.next)
	case c.rand.IntN(20) == 0:
		c.dropped()
	case !c.x.stopped:
		c.ask(h.Next(c.rand, c.w.now))
	case c.lastAnswered < len(vectorsets.Keys):
		c.isLast = true
		c.ask(h.Last(c.w.now)[c.lastAnswered])
	default:
		c.hangUp()
	}
}

func (c *vectorClient) ask(r *vectorsets.Request) {
	c.asked = r
	c.then(giveUpAfter+between(c.rand, 0, time.Second), c.dropped)
	c.send(r.Command)
}

// received implements replyHandler.
func (c *vectorClient) received(v respclient.Value) {
	r := c.asked
	c.asked = nil
	c.w.trace.mix(uint64(len(v.Elems)))
	isTooNew := c.w.updates && strings.HasPrefix(v.Str, "ERR unknown command")
	switch code, _, _ := strings.Cut("-"+v.Str, " "); {
	case r.IsResult(v):
		if err := r.Done(v, c.w.now); err != nil {
			c.w.failf("node %d: %v", c.p.i, err)
		}
	case code == "-UNCERTAIN":
	case isTooNew || isRefusal("-"+v.Str):
		r.Refused()
	default:
		c.w.failf("node %d replies %q to %q", c.p.i, v.Str, r.Command)
	}
	if c.isLast && (isTooNew || r.IsResult(v)) {
		c.lastAnswered++
	}
	c.again()
}

// dropped implements replyHandler. The outcome of the request stays unknown.
func (c *vectorClient) dropped() {
	c.hangUp()
	c.asked = nil
	c.again()
}
