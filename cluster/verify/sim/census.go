package sim

import (
	"slices"
	"strconv"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In runs with a second shard, a few clients create keys that are never deleted, and then keep reading the whole
// database while its parts move. Each reply that is no error must have each of those keys exactly once (C19).

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.shards || w.forgets() {
			return nil
		}
		return newCensus(w)
	})
}

const (
	censusPrefix  = "census"
	censusClients = 2
	// censusKeys is the number of keys. The first tagsMax keys are in the parts that move, and most others never move.
	censusKeys = tagsMax + 4
)

type census struct {
	w       *world
	keys    []string // in ascending order
	created int      // the number of keys whose creation was acknowledged
	clients []*censusClient
	stopped bool

	isAlone bool // the database has no other keys, so DBSIZE is exact
	writes  int  // numbers the values that the clients write
	counted int  // the replies that were checked
	refused int
}

func newCensus(w *world) *census {
	x := &census{w: w}
	for tag := range censusKeys {
		x.keys = append(x.keys, censusPrefix+"{"+strconv.Itoa(tag)+"}")
	}
	slices.Sort(x.keys)

	for i := range censusClients {
		c := &censusClient{x: x, asyncClient: asyncClient{w: w, rand: w.rng("census", i)}}
		c.of = c
		x.clients = append(x.clients, c)
	}
	return x
}

func (x *census) start() {
	for _, c := range x.clients {
		c.next()
	}
}

// end stops the clients after one more complete reply.
func (x *census) end() {
	before := x.counted
	x.w.until("a read of the whole database succeeds", settleLimit, func() bool { return x.counted > before })
	x.stopped = true
	x.w.until("the reads of the whole database have ended", settleLimit, func() bool {
		return !slices.ContainsFunc(x.clients, func(c *censusClient) bool { return c.sock != nil })
	})
}

func (x *census) check() { x.w.trace.add(0, "census", "%d replies, %d refusals", x.counted, x.refused) }

// censusClient sends one pipeline at a time: a read of the whole database, and a write that the read must not see.
type censusClient struct {
	asyncClient
	x *census

	read    []string // the read whose reply comes next, or nil if the reply to the write comes next
	key     int      // the index of the key that the write sets
	written string
}

func (c *censusClient) next() {
	x := c.x
	switch {
	case x.stopped:
		c.hangUp()
		return
	case c.sock == nil:
		c.connect(c.next)
		return
	}

	c.then(giveUpAfter+between(c.rand, 0, time.Second), c.dropped)
	x.writes++
	c.written = strconv.Itoa(x.writes)
	if x.created < len(x.keys) {
		c.key = x.created
		c.send([]string{"SET", x.keys[c.key], c.written})
		return
	}

	c.key = c.rand.IntN(len(x.keys))
	c.read = pick(c.rand,
		[]string{"RANGE", "[" + censusPrefix, "(" + censusPrefix + "~", "VALUES"},
		[]string{"KEYS", censusPrefix + "*"},
		[]string{"DBSIZE"},
		[]string{"RANDOMKEY"})
	c.send(c.read, []string{"SET", x.keys[c.key], c.written})
}

// received implements replyHandler.
func (c *censusClient) received(v respclient.Value) {
	x := c.x
	switch {
	case c.read != nil && v.IsError():
		x.refused++
		c.read = nil
	case c.read != nil:
		c.compare(v)
		x.counted++
		c.read = nil
	default:
		if !v.IsError() && c.key == x.created {
			x.created++
		}
		if c.rand.IntN(20) == 0 { // The next pipeline goes to another node.
			c.hangUp()
		}
		c.then(c.w.load.think(c.rand), c.next)
	}
}

// compare fails the run unless v is a right reply to c.read.
func (c *censusClient) compare(v respclient.Value) {
	x := c.x
	var keys []string
	isRight := false
	switch c.read[0] {
	case "RANGE":
		for pair := range slices.Chunk(v.Elems, 2) {
			keys = append(keys, pair[0].Str)
			if pair[1].Str == c.written {
				c.w.failf("C19: RANGE at node %d sees the later write of %s on its connection", c.p.i, pair[0].Str)
			}
		}
		isRight = slices.Equal(keys, x.keys)
	case "KEYS":
		for _, key := range v.Elems {
			keys = append(keys, key.Str)
		}
		slices.Sort(keys)
		isRight = slices.Equal(keys, x.keys)
	case "DBSIZE":
		isRight = v.Int == censusKeys || v.Int > censusKeys && !x.isAlone
	case "RANDOMKEY":
		isRight = !v.Null
	}

	if !isRight {
		c.w.failf("C19: %s at node %d does not see each of %d keys once: %v", c.read[0], c.p.i, censusKeys, v)
	}
}

// dropped implements replyHandler.
func (c *censusClient) dropped() {
	c.hangUp()
	c.read = nil
	c.then(c.w.load.think(c.rand), c.next)
}
