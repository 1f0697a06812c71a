package sim

import (
	"math/rand/v2"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// handlerConn is a connection with a handler for each reply that it expects.
type handlerConn struct {
	userConn
	handlers []func(respclient.Value)
}

// newHandlerConn returns an unconnected handlerConn, which calls onDrop when its connection breaks.
func newHandlerConn(w *world, r *rand.Rand, onDrop func()) *handlerConn {
	c := &handlerConn{}
	c.userConn = userConn{asyncClient{w: w, rand: r, of: c}, c.handle, onDrop}
	return c
}

// ask adds a command to the output, which the next call of send writes. handle gets the reply, and may be nil.
func (c *handlerConn) ask(handle func(respclient.Value), args ...string) {
	c.handlers = append(c.handlers, handle)
	c.out = respclient.AppendCommand(c.out, args...)
}

// handle passes a reply to its handler.
func (c *handlerConn) handle(v respclient.Value) {
	if len(c.handlers) == 0 {
		c.w.failf("node %d sends a client a reply to nothing: %v", c.p.i, v)
	}
	handler := c.handlers[0]
	c.handlers = c.handlers[1:]
	if handler != nil {
		handler(v)
	}
}

// require returns a handler that treats an error reply like a broken connection. The handler passes any other reply to
// next, which may be nil.
func (c *handlerConn) require(next func(respclient.Value)) func(respclient.Value) {
	return func(v respclient.Value) {
		if v.IsError() {
			c.onDrop()
		} else if next != nil {
			next(v)
		}
	}
}

// flush sends the commands that were asked. The connection counts as broken unless a later callback is scheduled in
// time.
func (c *handlerConn) flush() {
	c.then(giveUpAfter, c.onDrop)
	c.send()
}

// reset closes the connection, and forgets its handlers and its scheduled callback.
func (c *handlerConn) reset() {
	c.hangUp()
	c.handlers = nil
	c.made++
}
