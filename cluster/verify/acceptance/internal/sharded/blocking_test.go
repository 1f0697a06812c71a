package sharded

import (
	"errors"
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// queue is a key on which clients block. Only the steps in this file use such keys, so the script knows which call
// each write serves.
type queue struct {
	key     string
	db      int
	prepare command // prepare makes the calls block, or is nil.
	wait    command
	serve   func(number int) command // serve returns a command that serves the oldest blocked call.
}

func queueKey(p place, name string) string { return "queue" + p.key(name) }

func (s *script) queue(a *actor, p place) queue {
	q := queue{db: p.db}
	addEntry := func(n int) command { return cmd("XADD", q.key, fmt.Sprint(n, "-1"), "job", n) }
	switch s.rng.IntN(6) {
	case 0, 1:
		q.key = queueKey(p, "list")
		q.wait = pick(s, cmd("BLPOP", q.key, 0), cmd("BLMPOP", 3600, 1, q.key, "LEFT"),
			cmd("BLMOVE", q.key, queueKey(p, "done"), "LEFT", "LEFT", 0))
		q.serve = func(n int) command { return cmd("RPUSH", q.key, n) }
	case 2:
		q.key = queueKey(p, "zset")
		q.wait = cmd("BZPOPMIN", q.key, 0)
		q.serve = func(n int) command { return cmd("ZADD", q.key, n, n) }
	case 3: // An entry would serve all readers of a stream, so each actor has its own.
		q.key = queueKey(p, fmt.Sprint("stream", a.index))
		q.wait = cmd("XREAD", "BLOCK", 0, "STREAMS", q.key, "$")
		q.serve = addEntry
	case 4:
		q.key = queueKey(p, "group")
		q.prepare = cmd("XGROUP", "CREATE", q.key, "workers", "$", "MKSTREAM")
		q.wait = cmd("XREADGROUP", "GROUP", "workers", a.index, "COUNT", 1, "BLOCK", 0, "STREAMS", q.key, ">")
		q.serve = addEntry
	case 5:
		q.key = queueKey(p, "lock")
		q.prepare = cmd("SET", q.key, "held", "NX")
		q.wait = cmd("LOCK", q.key, lockMs, "BLOCK", 0)
		q.serve = func(int) command { return cmd("DEL", q.key) }
	}
	return q
}

// waiter is a client in a blocked call.
type waiter struct {
	actor *actor
	queue queue
	// behind has the rest of the pipeline. One shard gets these requests only after the call has ended, because the
	// sharded cluster may refuse some of them.
	behind []command
}

// block leaves a client in a blocked call, unless too few other clients would remain.
func block(r *run, a *actor) {
	s := r.script
	if len(r.waiters) >= actorCount-2 {
		return
	}
	p := s.place()
	if len(r.waiters) > 0 && s.oneIn(2) { // Prefer a place in which the call may have to wait behind another.
		p = r.places[slices.IndexFunc(r.places, func(p place) bool {
			return p.key("") == hashTag.FindString(r.waiters[0].queue.key)
		})]
	}
	w := waiter{actor: a, queue: s.queue(a, p)}
	if w.queue.prepare != nil {
		r.runAsAdmin(p.db, w.queue.prepare)
		s.flushBlockers++
	}
	r.runAs(a, append(s.endTransaction(a), a.in(p)...)...)
	for range s.rng.IntN(3) {
		other := s.place()
		w.behind = append(w.behind, a.in(other, s.data(other))...)
	}

	pipeline := append([]command{w.queue.wait}, w.behind...)
	r.noteCommands(r.nameOf(a)+", blocking", pipeline)
	r.sharded.conns[a.index].send(pipeline...)
	r.single.conns[a.index].send(w.queue.wait)
	r.waiters = append(r.waiters, w)
	r.awaitWaiters()
}

// awaitWaiters waits until each waiting client has a blocked call at the shard that owns its key.
func (r *run) awaitWaiters() {
	for _, s := range r.sides() {
		s.cluster.awaitBlockedCalls(len(r.waiters))
	}
}

func (r *run) removeWaiter(i int) waiter {
	w := r.waiters[i]
	r.waiters = slices.Delete(r.waiters, i, i+1)
	if w.queue.prepare != nil {
		r.script.flushBlockers--
	}
	return w
}

func serve(r *run, _ *actor) {
	if len(r.waiters) > 0 {
		r.serveQueue(pick(r.script, r.waiters...).queue)
	}
}

// serveQueue gives a queue one element, which the oldest of its waiters must get. After a move, any of its waiters may
// get the element, and the older ones then go to the end of the queue on one shard too.
func (r *run) serveQueue(q queue) {
	isInQueue := func(w waiter) bool { return w.queue.key == q.key }
	r.runAsAdminWithPause(q.db, q.serve(r.script.number()), func() {
		if !r.sharded.cluster.hasMoves {
			return
		}
		var served *actor
		harness.Within(r.t, *patience, "a waiter of "+q.key, func() error {
			for _, w := range r.waiters {
				if isInQueue(w) && r.sharded.conns[w.actor.index].hasReply() {
					served = w.actor
					return nil
				}
			}
			return errors.New("no client has got the element")
		})
		for i := slices.IndexFunc(r.waiters, isInQueue); r.waiters[i].actor != served; {
			r.requeue(i)
			i = slices.IndexFunc(r.waiters, isInQueue)
		}
	})
	r.resume(r.removeWaiter(slices.IndexFunc(r.waiters, isInQueue)))
}

// requeue makes a waiter the newest one on the cluster with one shard.
func (r *run) requeue(i int) {
	w, s := r.waiters[i], r.single
	r.note("%s has lost its place", r.nameOf(w.actor))
	r.waiters = append(slices.Delete(r.waiters, i, i+1), w)
	s.admin.must("CLIENT", "UNBLOCK", s.variables[w.actor.id()])
	s.conns[w.actor.index].receive(w.queue.wait)
	s.conns[w.actor.index].send(w.queue.wait)
	s.cluster.awaitBlockedCalls(len(r.waiters))
}

// resume compares the replies of a waiter whose call has ended.
func (r *run) resume(w waiter) {
	r.note("%s resumes", r.nameOf(w.actor))
	r.compare(append([]command{w.queue.wait}, w.behind...), func(s *side, commands []command) []call {
		c := s.conns[w.actor.index]
		if s == r.single {
			c.send(commands[1:]...)
		}
		return c.receive(commands...)
	})
}

// interrupt ends a blocked call without an element. If the connection ends too, the requests behind the call must
// never run.
func interrupt(r *run, _ *actor) {
	if len(r.waiters) == 0 {
		return
	}
	w := r.removeWaiter(r.script.rng.IntN(len(r.waiters)))
	a := w.actor
	switch way := pick(r.script, "UNBLOCK", "UNBLOCK", "KILL", "close"); {
	case way == "KILL" && !a.isSubscribed:
		r.runAsAdmin(0, cmd("CLIENT", "KILL", "ID", a.id()))
		for _, s := range r.sides() {
			s.conns[a.index].awaitEnd()
		}
		r.reconnect(a)
	case way == "close" && !a.isSubscribed:
		r.note("%s closes its connection", r.nameOf(a))
		// During a move, the number of blocked calls would not prove that this call has left.
		r.sharded.cluster.awaitMoves()
		r.sharded.cluster.awaitBlockedCalls(len(r.waiters) + 1)
		r.reconnect(a)
	default:
		r.runAsAdmin(0, cmd("CLIENT", "UNBLOCK", a.id(), pick(r.script, "TIMEOUT", "ERROR")))
		r.resume(w)
	}
	r.awaitWaiters()
}

// timeOut moves the key of a blocked call again and again, which must not keep the call from timing out.
func timeOut(r *run, a *actor) {
	s := r.script
	if r.motion != moving || !s.oneIn(3) {
		return
	}
	i := s.rng.IntN(len(r.places))
	r.runAs(a, append(s.endTransaction(a), a.in(r.places[i])...)...)

	wait := []command{cmd("BLPOP", queueKey(r.places[i], "empty"), 0.25)}
	r.noteCommands(r.nameOf(a), wait)
	r.compare(wait, func(s *side, _ []command) []call {
		c := s.conns[a.index]
		c.send(wait...)
		harness.Within(r.t, *patience, "the timeout", func() error {
			if s == r.single || c.hasReply() {
				return nil
			}
			if !s.cluster.isMoving() {
				r.startMove(r.units[i])
			}
			return errors.New("the call is still blocked")
		})
		return c.receive(wait...)
	})
}
