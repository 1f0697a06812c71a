package sim

import (
	"slices"
	"strconv"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a few clients block without a timeout on keys that nobody writes, and leave at any time. Only a
// cancellation can end such a call, so a call that its node has forgotten stays until the end of the run (C40).

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions || w.source != nil || w.rng("waiters", 0).IntN(2) == 0 {
			return nil
		}

		x := &waiters{w: w}
		for i := range 3 {
			x.all = append(x.all, newWaiter(w, "waiter", i, func(c *waiter) []string {
				return []string{"BLPOP", "unwritten{" + strconv.Itoa(c.rand.IntN(tagsMax)) + "}", "0"}
			}))
		}
		return x
	})
}

type waiters struct {
	w   *world
	all []*waiter
}

func (x *waiters) start() {
	for _, c := range x.all {
		c.dropped()
	}
}

func (x *waiters) end() {
	for _, c := range x.all {
		c.stop()
	}
}

// check waits until no running process has more blocked calls in the engine than it has blocked clients.
func (x *waiters) check() {
	x.w.until("C40: every blocked call of a live process has a waiting client", settleLimit, func() bool {
		return !slices.ContainsFunc(x.w.procs, hasCallWithoutClient)
	})
}

func hasCallWithoutClient(p *proc) bool {
	if !p.used || !p.member() || p.core.IsBehind() {
		return false
	}
	return len(p.core.State().BlockedOf(p.node.Incarnation())) > p.core.Server().Blocked()
}

// waiter is a client that makes one blocking call after another, and often leaves before the reply.
type waiter struct {
	asyncClient
	compose func(*waiter) []string // returns the next call
	stopped bool
}

func newWaiter(w *world, name string, i int, compose func(*waiter) []string) *waiter {
	c := &waiter{asyncClient: asyncClient{w: w, rand: w.rng(name, i+1)}, compose: compose}
	c.of = c
	return c
}

func (c *waiter) stop() {
	c.stopped = true
	c.dropped()
}

func (c *waiter) next() {
	switch {
	case c.stopped:
		c.hangUp()
	case c.sock == nil:
		c.connect(c.next)
	default:
		// The client leaves while its call is being committed, while the call is blocked, or after a fault.
		patienceMax := pick(c.rand, 10*time.Millisecond, 300*time.Millisecond, giveUpAfter)
		c.then(between(c.rand, 0, patienceMax), c.leave)
		c.send(c.compose(c))
	}
}

// leave closes the connection, or resets it. Only a reset closes the node's side before the call is applied.
func (c *waiter) leave() {
	if c.rand.IntN(2) == 0 {
		c.sock.abort()
		c.sock = nil
	}
	c.dropped()
}

// received implements replyHandler.
func (c *waiter) received(respclient.Value) { c.then(c.w.load.think(c.rand), c.next) }

// dropped implements replyHandler.
func (c *waiter) dropped() {
	c.hangUp()
	c.then(c.w.load.think(c.rand), c.next)
}
