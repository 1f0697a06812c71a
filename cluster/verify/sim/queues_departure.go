package sim

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a worker blocks on a key of its own, and leaves. Once its node has closed the connection, another client
// of that node pushes an element to the key. The element must stay there: the node knew that nobody would receive it.
// A push at another node may rightly overtake the cancellation, and so may a push that is forwarded to another shard.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		suitsRun := w.sessions && w.source == nil && !w.shards
		if !suitsRun || w.rng("departures", 0).IntN(2) == 0 {
			return nil
		}

		x := &departures{w: w}
		x.pusher = userConn{asyncClient{w: w, rand: w.rng("departures", 1)}, x.received, x.restart}
		x.worker = userConn{asyncClient{w: w, rand: w.rng("departures", 2)}, x.received, x.restart}
		x.pusher.of, x.worker.of = &x.pusher, &x.worker
		return x
	})
}

// departures implements actor and witness. It runs one round at a time, and abandons the round after any error.
type departures struct {
	w              *world
	pusher, worker userConn
	onReply        func(respclient.Value) // the next step of the round
	rounds, passed int
	stopped        bool
}

func (x *departures) start()             { x.restart() }
func (x *departures) cut(uint32, uint64) { x.onReply = func(respclient.Value) { x.restart() } }
func (x *departures) check()             { x.w.trace.add(0, "departures", "%d rounds passed", x.passed) }

func (x *departures) end() {
	x.stopped = true
	x.restart()
}

func (x *departures) key() string { return fmt.Sprint("departed", x.rounds) }

// restart abandons the present round, and schedules the next one.
func (x *departures) restart() {
	x.rounds++
	for _, c := range []*userConn{&x.pusher, &x.worker} {
		c.hangUp()
		c.made++
	}
	if !x.stopped {
		x.pusher.then(between(x.pusher.rand, 0, 300*time.Millisecond), func() { x.pusher.connect(x.connectWorker) })
	}
}

// ask sends a command, and passes its reply to next.
func (x *departures) ask(c *userConn, next func(respclient.Value), command ...string) {
	x.onReply = next
	x.pusher.then(giveUpAfter, x.restart)
	c.send(command)
}

func (x *departures) received(v respclient.Value) {
	if v.IsError() {
		x.restart()
	} else {
		x.onReply(v)
	}
}

func (x *departures) connectWorker() {
	if x.pusher.sock == nil {
		x.restart()
		return
	}
	x.worker.connectTo(x.pusher.p, func() {
		if x.worker.sock == nil {
			x.restart()
		} else {
			x.ask(&x.worker, x.block, "CLIENT", "ID")
		}
	})
}

// block lets the worker block, and asks the node until the node lists the worker as blocked.
func (x *departures) block(id respclient.Value) {
	var look func()
	look = func() {
		x.ask(&x.pusher, func(list respclient.Value) {
			if strings.Contains(list.Str, " flags=b ") {
				x.worker.then(between(x.worker.rand, 0, 500*time.Millisecond), x.leave)
			} else {
				x.pusher.then(20*time.Millisecond, look)
			}
		}, "CLIENT", "LIST", "ID", strconv.FormatInt(id.Int, 10))
	}
	x.worker.then(giveUpAfter, x.restart)
	x.pusher.then(20*time.Millisecond, look)
	x.worker.send([]string{"BLPOP", x.key(), "0"})
}

// leave closes the worker's connection, and pushes as soon as the node has closed its end.
func (x *departures) leave() {
	nodesEnd := x.worker.sock.other
	x.worker.hangUp()
	var look func()
	look = func() {
		if nodesEnd.closed {
			x.push()
		} else {
			x.worker.then(time.Millisecond, look)
		}
	}
	look()
}

func (x *departures) push() {
	x.ask(&x.pusher, func(respclient.Value) {
		x.ask(&x.pusher, func(v respclient.Value) {
			if v.Str != "job" {
				x.w.failf("node %d has seen the worker on %s leave, and a later push was popped for that worker",
					x.pusher.p.i, x.key())
			}
			x.passed++
			x.restart()
		}, "LPOP", x.key())
	}, "RPUSH", x.key(), "job")
}
