package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In runs with a second shard, a few clients call a script that seldom writes, so that the nodes try the script as a
// read. Each client is the only writer of its counters, and awaits each reply. Every reply must therefore be exactly
// the number of the client's writes: a stale read gives less, and a repeated write gives more (C7).

const seldomWritingScript = "return redis.call(ARGV[1], KEYS[1])"

// drawScriptBudget lets ordinary scripts count as short in half of the runs with a second shard. In the other runs,
// every script is long, and so enters the log.
func (w *world) drawScriptBudget() {
	if w.shards && w.rng("script budget", 0).IntN(2) == 0 {
		w.cfg.extraSteps = 100_000
	}
}

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.shards || w.forgets() {
			return nil
		}
		x := &scripts{w: w}
		for i := range 2 {
			c := &scriptCaller{x: x, id: i}
			c.conn = newHandlerConn(w, w.rng("script caller", i), c.restart)
			c.other = newHandlerConn(w, c.conn.rand, c.restart)
			x.all = append(x.all, c)
		}
		return x
	})
}

// scripts implements actor.
type scripts struct {
	w        *world
	all      []*scriptCaller
	stopped  bool
	compared int
}

func (x *scripts) start() {
	for _, c := range x.all {
		c.restart()
	}
	x.w.handovers.listen(func(parts uint64) {
		for _, c := range x.all {
			if c.isResting {
				c.conn.then(0, func() { c.beginSeries(parts) })
			}
		}
	})
}

func (x *scripts) end() {
	x.stopped = true
	for _, c := range x.all {
		c.restart()
	}
}

func (x *scripts) check() { x.w.trace.add(0, "scripts", "%d replies compared", x.compared) }

// scriptCounter is the state of a client's counter with one hash tag.
type scriptCounter struct {
	// generation is part of the key. A write of unknown outcome can take effect at any time, so the client then
	// continues with a new key.
	generation int
	value      int
}

// scriptCaller is a client that reads and increments its own counters with one script.
type scriptCaller struct {
	x         *scripts
	id        int
	conn      *handlerConn
	other     *handlerConn // takes turns with conn, so that a read at one node follows a write at another
	isResting bool         // the client is connected, and has all replies
	isWriting bool         // the client awaits the reply to a write
	tag       int          // selects the counter of the present series of calls
	counters  [tagsMax]scriptCounter
}

func (c *scriptCaller) restart() {
	c.conn.reset()
	c.other.reset()
	if c.isWriting {
		c.counters[c.tag] = scriptCounter{generation: c.counters[c.tag].generation + 1}
	}
	c.isResting, c.isWriting = false, false
	if !c.x.stopped {
		c.conn.then(c.x.w.load.think(c.conn.rand), c.connect)
	}
}

func (c *scriptCaller) connect() {
	c.other.connect(func() { c.conn.connect(c.rest) })
}

// rest waits for the next handover, or for a random time.
func (c *scriptCaller) rest() {
	if c.conn.sock == nil || c.other.sock == nil || c.conn.rand.IntN(4) == 0 {
		c.restart()
		return
	}
	c.isResting = true
	c.conn.then(c.x.w.load.think(c.conn.rand)+between(c.conn.rand, 0, time.Second), func() { c.beginSeries(0) })
}

// beginSeries chooses a counter, if possible in one of the parts that are moving, and calls the script several times.
func (c *scriptCaller) beginSeries(moving uint64) {
	tags := c.conn.rand.Perm(tagsMax)
	i := slices.IndexFunc(tags, func(tag int) bool { return partBit(strconv.Itoa(tag))&moving != 0 })
	c.tag = tags[max(i, 0)]
	c.isResting = false
	c.call(1 + c.conn.rand.IntN(30))
}

// call makes the next of the remaining calls.
func (c *scriptCaller) call(remaining int) {
	if remaining == 0 {
		c.rest()
		return
	}

	c.conn, c.other = c.other, c.conn
	command := "GET"
	c.isWriting = c.conn.rand.IntN(8) == 0
	if c.isWriting {
		command = "INCR"
	}
	key := fmt.Sprintf("script{%d}%d.%d", c.tag, c.id, c.counters[c.tag].generation)
	c.conn.ask(c.conn.require(func(v respclient.Value) {
		c.compare(key, v)
		c.conn.then(between(c.conn.rand, 0, c.x.w.cfg.netDelay/4), func() { c.call(remaining - 1) })
	}), "EVAL", seldomWritingScript, "1", key, command)
	c.conn.flush()
}

// compare fails the run unless v is the number of writes to the counter.
func (c *scriptCaller) compare(key string, v respclient.Value) {
	counter := &c.counters[c.tag]
	if c.isWriting {
		counter.value++
	}
	c.isWriting = false

	got, _ := strconv.Atoi(v.Str) // A missing counter is 0, and only the reply to INCR is a number.
	got += int(v.Int)
	if got != counter.value {
		c.x.w.failf("C7: a script at node %d finds %d in %s after %d writes", c.conn.p.i, got, key, counter.value)
	}
	c.x.compared++
}
