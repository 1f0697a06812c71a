package resp

import "github.com/laurocaetano/foxtail/resp/internal/flow"

// heldRequest stores a request that cannot start yet, for example during CLIENT PAUSE, and is dispatched again later.
// A held request stops the parsing, so a connection has at most one, which is the newest request in its queue.
type heldRequest struct {
	args      [][]byte
	size      int // size is the memory that args uses, in bytes.
	gatePlace flow.Place
	// onResume is the function that resumes a held request whose arguments are not in args. Such a request is either
	// still stored by the HTTP layer, or runs in several steps (inBatches).
	onResume func()

	// upload tracks the connection's large request, whether that request is held or not. The field may be nil.
	upload *upload
}

// hold sets a request aside and stops parsing. The request is dispatched again when the reason for the wait has ended
// and all earlier requests have their replies. cmd and args are nil for a request that is still being received.
func (c *Conn) hold(reason flow.Wait, cmd *command, args [][]byte) {
	// The words "ONCE session number" are put back, because the whole request will be dispatched again.
	if c.oncePrefix != nil {
		args = append(c.oncePrefix[:3:3], args...)
	}
	if args != nil {
		c.held.args, c.held.size = keepArgs(&c.in, args), argsMemory(args)
	}
	c.enqueue(reason, cmd, true)
	c.srv.gate.Hold(c, &c.held.gatePlace, reason)
	c.hasUnparsedInput = true
}

// wakeHeld is called when the condition that has delayed the connection's newest request, such as CLIENT PAUSE, has
// ended. The request then waits only for the earlier requests of the connection.
func (c *Conn) wakeHeld() {
	c.queue.Move(c.queue.Back(), flow.Order)
	c.queueFlush()
}

// releaseHeld removes the request that could not start yet from the connection's queue and from the node's waiting
// list, and returns the request's arguments.
func (c *Conn) releaseHeld() (args [][]byte) {
	args, c.held.args = c.held.args, nil
	c.held.size = 0
	c.held.onResume = nil
	c.held.gatePlace.Leave()
	c.queue.Withdraw()
	c.queueFlush()
	return args
}

// dispatchHeld resumes the request that was set aside by hold, either through its onResume callback or by dispatching
// it again. The latency of a dispatched request counts from its original arrival.
func (c *Conn) dispatchHeld() {
	if onResume := c.held.onResume; onResume != nil {
		c.releaseHeld()
		onResume()
		return
	}
	previousArrival := c.queue.Times.SetArrived(c.queue.Front().Arrived())
	c.dispatchTimed(c.releaseHeld())
	c.queue.Times.SetArrived(previousArrival)
}
