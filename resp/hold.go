package resp

import "github.com/laurocaetano/foxtail/resp/internal/flow"

// heldRequest belongs to the request that waits to be admitted again. That request stops the parsing, so a connection
// has at most one, and it is the newest request of the queue.
type heldRequest struct {
	args  [][]byte
	size  int // the memory of args
	place flow.Place
	then  func() // takes the place of args for an HTTP request, which its front still has

	upload *upload // the large request of the connection, whether it is held or not; may be nil
}

// hold keeps a request until its wait is over and all earlier requests have their replies. cmd and args are nil for
// a request that is still being received.
func (c *Conn) hold(why flow.Wait, cmd *command, args [][]byte) {
	if c.once != nil {
		args = append(c.once[:3:3], args...)
	}
	if args != nil {
		c.held.args, c.held.size = keepArgs(&c.in, args), argsMemory(args)
	}
	c.push(why, cmd, true)
	c.srv.gate.Hold(c, &c.held.place, why)
	c.unparsed = true
}

// wake is called by the gate when the reason for a held request has ended. The request then only waits for its turn.
func (c *Conn) wake() {
	c.queue.Move(c.queue.Back(), flow.Order)
	c.queueFlush()
}

// release takes the held request out of the queue and out of the gate's list, and returns its arguments.
func (c *Conn) release() (args [][]byte) {
	args, c.held.args, c.held.size, c.held.then = c.held.args, nil, 0, nil
	c.held.place.Leave()
	c.queue.Withdraw()
	c.queueFlush()
	return args
}

// resume admits the held request again, or continues the read that has yielded.
func (c *Conn) resume() {
	if c.queue.Front().Op.yielded {
		c.drain()
		return
	}
	if then := c.held.then; then != nil {
		c.release()
		then()
		return
	}
	now := c.queue.Times.SetArrived(c.queue.Front().Arrived())
	c.dispatchTimed(c.release())
	c.queue.Times.SetArrived(now)
}
