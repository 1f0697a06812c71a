package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In runs with a second shard, a few clients send bursts of requests for several databases and slot ranges, without
// waiting for replies. Some requests and replies exceed the window of a forwarded session, and the clients sometimes
// stop reading, so requests wait at every stage. The requests of a connection must still take effect in their order for
// each key, and a call must see the function that its connection has loaded before (C7).

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.shards || w.forgets() {
			return nil
		}
		x := &pipelines{w: w}
		for i := range 2 {
			c := &pipeliner{x: x, id: i}
			c.conn = newHandlerConn(w, w.rng("pipeliner", i), c.restart)
			x.all = append(x.all, c)
		}
		return x
	})
}

// pipelines implements actor.
type pipelines struct {
	w        *world
	all      []*pipeliner
	stopped  bool
	compared int
}

func (x *pipelines) start() {
	for _, c := range x.all {
		c.restart()
	}
	x.w.handovers.listen(func(parts uint64) {
		for _, c := range x.all {
			if c.isResting {
				c.conn.then(0, func() { c.beginBurst(parts) })
			}
		}
	})
}

func (x *pipelines) end() {
	x.stopped = true
	for _, c := range x.all {
		c.restart()
	}
}

func (x *pipelines) check() { x.w.trace.add(0, "pipelines", "%d replies compared", x.compared) }

// counterPlace identifies one of a pipeliner's counters.
type counterPlace struct{ db, tag int }

// pipeliner is a client that increments and reads its own counters.
type pipeliner struct {
	x         *pipelines
	id        int
	conn      *handlerConn
	isResting bool // the client is connected, and has all replies
	db        int
	places    []counterPlace       // the counters of the present burst
	counts    map[counterPlace]int // the last value of each counter that the connection has seen

	// library numbers the client's function libraries. A load of unknown outcome can take effect at any time, so the
	// client then continues with a new library.
	library      int
	pendingLoads int
	version      int // numbers the loads
}

func (c *pipeliner) restart() {
	c.conn.reset()
	if c.pendingLoads > 0 {
		c.library++
	}
	c.isResting, c.db, c.pendingLoads = false, 0, 0
	c.counts = map[counterPlace]int{}
	if !c.x.stopped {
		c.conn.then(c.x.w.load.think(c.conn.rand), func() { c.conn.connect(c.rest) })
	}
}

// rest waits for the next handover, or for a random time.
func (c *pipeliner) rest() {
	if c.conn.sock == nil || c.conn.rand.IntN(10) == 0 {
		c.restart()
		return
	}
	c.isResting = true
	c.conn.then(c.x.w.load.think(c.conn.rand)+between(c.conn.rand, 0, time.Second), func() { c.beginBurst(0) })
}

// beginBurst chooses the counters of a burst: one in a database that stays, and one in database 0, if possible in one
// of the parts that are moving.
func (c *pipeliner) beginBurst(moving uint64) {
	r := c.conn.rand
	tags := r.Perm(tagsMax)
	i := slices.IndexFunc(tags, func(tag int) bool { return partBit(strconv.Itoa(tag))&moving != 0 })
	ownDB := int(c.conn.p.group())
	otherDB := sessionsGroup + otherShard - ownDB
	c.places = []counterPlace{{0, tags[max(i, 0)]}, {pick(r, ownDB, otherDB, otherDB), 0}}

	c.isResting = false
	c.conn.sock.WantRead(c.conn.rand.IntN(4) > 0)
	c.continueBurst(1 + c.conn.rand.IntN(12))
}

// continueBurst sends a few requests in each of the remaining steps, and then waits for all replies.
func (c *pipeliner) continueBurst(steps int) {
	conn, cfg := c.conn, &c.x.w.cfg
	if steps == 0 {
		conn.ask(func(respclient.Value) { c.rest() }, "ECHO", "end")
		conn.then(0, func() {
			conn.flush()
			if conn.sock != nil {
				conn.sock.WantRead(true)
			}
		})
		return
	}

	for range 1 + conn.rand.IntN(4) {
		c.addRequest()
	}
	conn.then(between(conn.rand, 0, 2*cfg.netDelay+cfg.syncCost), func() { c.continueBurst(steps - 1) })
	conn.send()
}

func (c *pipeliner) addRequest() {
	conn, r := c.conn, c.conn.rand
	place := pick(r, c.places...)
	key := fmt.Sprintf("pipeline{%d}%d", place.tag, c.id)
	if place.db != c.db {
		c.db = place.db
		conn.ask(conn.require(nil), "SELECT", strconv.Itoa(c.db))
	}

	switch n := r.IntN(40); {
	case n < 20:
		conn.ask(c.compare(place, 1), "INCR", key)
	case n < 26:
		conn.ask(c.compare(place, 0), "GET", key)
	case n < 35:
		conn.ask(nil, "EXISTS", key+strings.Repeat("x", c.largeBytes()))
	case n < 39:
		conn.ask(nil, "EVAL_RO", "return string.rep('x', ARGV[1])", "1", key, strconv.Itoa(c.largeBytes()))
	default:
		c.loadAndCall(key)
	}
}

// largeBytes returns the size of a large request or reply, which is small while the latency of clients is measured.
func (c *pipeliner) largeBytes() int {
	if w := c.x.w; w.auditing || w.load.isQuiet {
		return 1
	}
	return c.conn.rand.IntN(4 * smallWindowBytes)
}

// compare returns the handler for the value of a counter, which must have risen by at least the given amount.
func (c *pipeliner) compare(place counterPlace, rise int) func(respclient.Value) {
	return func(v respclient.Value) {
		if v.IsError() {
			return
		}
		count, _ := strconv.Atoi(v.Str) // A missing counter is 0, and only the reply to INCR is a number.
		count += int(v.Int)
		if before := c.counts[place]; count < before+rise {
			c.x.w.failf("C7: a pipeline at node %d runs out of order: the counter %+v is %d after %d",
				c.conn.p.i, place, count, before)
		}
		c.counts[place] = count
		c.x.compared++
	}
}

// loadAndCall replaces the client's function, and calls the function without waiting.
func (c *pipeliner) loadAndCall(key string) {
	conn := c.conn
	c.version++
	c.pendingLoads++
	version := c.version
	name := fmt.Sprintf("version%d_%d", c.id, c.library)
	source := fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return %d end)", name, name, version)

	conn.ask(conn.require(func(respclient.Value) { c.pendingLoads-- }), "FUNCTION", "LOAD", "REPLACE", source)
	conn.ask(func(v respclient.Value) {
		hasFailed := v.IsError() && (isRefusal("-"+v.Str) || isUncertain(v))
		if !hasFailed && int(v.Int) != version {
			c.x.w.failf("C7: node %d replies %v to a call behind the load of version %d of its function",
				conn.p.i, v, version)
		}
	}, "FCALL", name, "1", key)
}
