package sim

import (
	"fmt"
	"strconv"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// forwardedPublisher publishes in the ways that may run at another shard: in a transaction with a key, and by a script
// without keys inside ONCE, which the client repeats at other nodes. No subscriber may get such a message twice (C23).
// The node that publishes the message is unknown and may die, so the message counts as unacknowledged.
type forwardedPublisher struct {
	x       *audience
	conn    *handlerConn
	session string
	script  []string // the last call of ONCE
}

func newForwardedPublisher(x *audience) *forwardedPublisher {
	c := &forwardedPublisher{x: x}
	c.conn = newHandlerConn(x.w, x.w.rng("forwarded publisher", 0), c.restart)
	return c
}

func (c *forwardedPublisher) restart() {
	c.conn.reset()
	c.pause()
}

func (c *forwardedPublisher) pause() {
	c.conn.then(between(c.conn.rand, 0, 300*time.Millisecond), c.next)
}

func (c *forwardedPublisher) next() {
	conn := c.conn
	finish := conn.require(func(respclient.Value) { c.pause() })
	switch n := conn.rand.IntN(6); {
	case c.x.stopped:
		conn.reset()
		return
	case conn.sock == nil:
		conn.connect(c.next)
		return
	case n == 0:
		c.restart()
		return
	case c.session == "":
		conn.ask(conn.require(func(v respclient.Value) {
			c.session = v.Str
			c.pause()
		}), "ONCE", "NEW")
	case n < 3:
		conn.ask(conn.require(nil), "MULTI")
		conn.ask(nil, pick(conn.rand, "GET", "INCR"), fmt.Sprintf("published{%d}", conn.rand.IntN(tagsMax)))
		conn.ask(nil, "PUBLISH", audienceChannel, c.x.newMessage("in a transaction").text())
		conn.ask(finish, "EXEC")
	case n == 3 || c.script == nil:
		m := c.x.newMessage("inside ONCE")
		number := strconv.Itoa(m.number + 1)
		c.script = []string{"ONCE", c.session, number, "EVAL", publishScript, "0", audienceChannel, m.text()}
		conn.ask(finish, c.script...)
	default:
		conn.ask(finish, c.script...)
	}
	conn.flush()
}
