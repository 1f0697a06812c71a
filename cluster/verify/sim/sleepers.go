package sim

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In runs with a second shard, a few clients stay in one blocking call for seconds, while the call's key moves. Each
// call has a key of its own, and another client ends the call, often just as the key leaves its shard. A waiting client
// must have a blocked call at the key's owner, with its first deadline and stream position (C44).

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.shards {
			return nil
		}
		x := &sleepers{w: w, unblocked: map[string]bool{}}
		for i := range 6 {
			c := &sleeper{x: x}
			c.conn = newHandlerConn(w, w.rng("sleeper", i), c.restart)
			c.waker = newHandlerConn(w, w.rng("waker", i), c.wakeAgain)
			x.all = append(x.all, c)
		}
		return x
	})
}

// sleepers implements actor, witness and growthChecker.
type sleepers struct {
	w       *world
	all     []*sleeper
	stopped bool

	unblocked map[string]bool // the IDs that CLIENT UNBLOCK has named, which a later process may give to another client

	calls, continued int // count all calls, and how often a call has continued at another shard
}

// longCall is a blocking call, with the commands that prepare its key and that let it return.
type longCall struct {
	key                  string
	setup, command, wake []string
	hasTimeout           bool
	hasPosition          bool // the last argument of the blocked call is a position in a stream

	isUnblocked bool // CLIENT UNBLOCK ends the call instead of the command wake
	isWaking    bool

	seen          *sighting // nil until the call has blocked
	clockSpreadMs int64     // the largest difference between two clocks since seen
}

// sighting is the record of a blocked call in the state of a shard.
type sighting struct {
	at         time.Duration
	id         uint64
	logMs      int64 // the time of the owner's log
	deadlineMs int64
	position   string
}

const sightingPeriod = 50 * time.Millisecond

func (x *sleepers) start() {
	for _, c := range x.all {
		c.restart()
	}
	x.w.handovers.listen(func(parts uint64) {
		for _, c := range x.all {
			if c.call != nil && partBit(c.call.key)&parts != 0 && c.waker.rand.IntN(6) == 0 {
				c.wakeWithin(4 * (x.w.cfg.netDelay + x.w.cfg.syncCost))
			}
		}
	})
	x.watch()
}

// cut implements witness. The lost entries may have blocked or woken any call.
func (x *sleepers) cut(uint32, uint64) {
	for _, c := range x.all {
		x.w.after(0, c.restart)
	}
}

func (x *sleepers) checkAfterGrowth() { x.awaitBlockedCalls() }

func (x *sleepers) end() {
	x.stopped = true
	x.awaitBlockedCalls()
	x.w.until("C44: every blocked call returns after the command that ends it", settleLimit, func() bool {
		for _, c := range x.all {
			c.wakeWithin(0)
		}
		return !slices.ContainsFunc(x.all, (*sleeper).isWaiting)
	})
	for _, c := range x.all {
		c.restart()
	}
}

func (x *sleepers) check() {
	x.w.trace.add(0, "sleepers", "%d calls, continued %d times", x.calls, x.continued)
}

// awaitBlockedCalls waits until each of the present calls has returned, or has been seen at the owner of its key.
func (x *sleepers) awaitBlockedCalls() {
	since := x.w.now
	for _, c := range x.all {
		call := c.call
		x.w.until("C44: every waiting client has a blocked call at the owner of its key", settleLimit, func() bool {
			return c.call != call || !c.isWaiting() || call.seen != nil && call.seen.at >= since
		})
	}
}

// watch keeps looking for the blocked calls in the states of the shards.
func (x *sleepers) watch() {
	spreadMs := x.w.clockSpreadMs()
	for _, c := range x.all {
		if c.call != nil {
			c.call.clockSpreadMs = max(c.call.clockSpreadMs, spreadMs)
			c.look()
		}
	}
	x.w.after(sightingPeriod, x.watch)
}

// clockSpreadMs returns how far the latest clock of a node or a log is ahead of the earliest clock of a node.
func (w *world) clockSpreadMs() int64 {
	latest := int64(math.MinInt64)
	for _, p := range w.faults.others() {
		latest = max(latest, p.instant().UnixMs)
	}
	for _, b := range w.checkers {
		if m := b.latestMachine(); m != nil {
			latest = max(latest, m.state().ClockMs())
		}
	}
	return latest - w.earliest()
}

// findBlockedCall returns the call that is blocked on a key in the state e, or nil.
func findBlockedCall(e *engine.Engine, key string) (found *sighting) {
	e.EachPresent(func(origin uint64) {
		for _, id := range e.BlockedOf(origin) {
			args, _ := e.BlockedArgs(id)
			if slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == key }) {
				found = &sighting{id: id, deadlineMs: e.BlockedUntil(id), position: string(args[len(args)-1])}
			}
		}
	})
	return found
}

// sleeper is a client that makes one long blocking call after another, and never gives up.
type sleeper struct {
	x           *sleepers
	conn, waker *handlerConn
	clientID    string
	call        *longCall // nil between two calls
	lastKey     string
}

// isWaiting reports whether the client has a call at a member of the cluster.
func (c *sleeper) isWaiting() bool { return c.call != nil && c.conn.p.member() }

func (c *sleeper) restart() {
	c.conn.reset()
	c.waker.reset()
	c.call = nil
	if !c.x.stopped {
		c.conn.then(between(c.conn.rand, 0, 200*time.Millisecond), func() { c.conn.connect(c.prepare) })
	}
}

// prepare draws the next call, and creates its key.
func (c *sleeper) prepare() {
	// LOCK forces an fsync in every mode, which would disturb hangAndCut.
	if c.conn.sock == nil || c.x.stopped || c.x.w.now < c.x.w.hung {
		c.restart()
		return
	}

	call := c.draw()
	if c.lastKey != "" {
		c.conn.ask(c.conn.require(nil), "DEL", c.lastKey)
	}
	c.lastKey = call.key
	if call.setup != nil {
		c.conn.ask(c.conn.require(nil), call.setup...)
	}
	c.conn.ask(c.conn.require(func(v respclient.Value) {
		c.clientID = strconv.FormatInt(v.Int, 10)
		c.block(call)
	}), "CLIENT", "ID")
	c.conn.flush()
}

func (c *sleeper) draw() *longCall {
	r := c.conn.rand
	c.x.calls++
	key := fmt.Sprintf("sleeper{%d}%d", r.IntN(tagsMax), c.x.calls)
	timeout := pick(r, 0, 0, 3, 30)
	seconds, ms := strconv.Itoa(timeout), strconv.Itoa(1000*timeout)
	push, add := []string{"RPUSH", key, "x"}, []string{"XADD", key, "*", "field", "x"}

	call := pick(r,
		&longCall{command: []string{"BLPOP", key, seconds}, wake: push},
		&longCall{command: []string{"BLMOVE", key, key, "LEFT", "RIGHT", seconds}, wake: push},
		&longCall{command: []string{"BZMPOP", seconds, "1", key, "MIN"}, wake: []string{"ZADD", key, "1", "x"}},
		&longCall{command: []string{"XREAD", "BLOCK", ms, "STREAMS", key, "$"}, wake: add, hasPosition: true},
		&longCall{
			setup:   []string{"XGROUP", "CREATE", key, "group", "$", "MKSTREAM"},
			command: []string{"XREADGROUP", "GROUP", "group", "consumer", "BLOCK", ms, "STREAMS", key, ">"}, wake: add,
		},
		&longCall{
			setup:   []string{"SET", key, "held"},
			command: []string{"LOCK", key, "86400000", "BLOCK", ms}, wake: []string{"DEL", key},
		})
	call.key, call.hasTimeout, call.isUnblocked = key, timeout > 0, r.IntN(5) == 0
	return call
}

func (c *sleeper) block(call *longCall) {
	c.call = call
	c.conn.made++ // The client waits without a time limit.
	c.conn.ask(c.returned, call.command...)
	c.conn.send()
}

// returned handles the reply to the blocking call.
func (c *sleeper) returned(v respclient.Value) {
	call := c.call
	mayBeEmpty := call.hasTimeout || c.x.unblocked[c.clientID]
	switch {
	case v.IsError() && !isRefusal("-"+v.Str) && !isUncertain(v):
		c.x.w.failf("C44: node %d replies %q to %q", c.conn.p.i, v.Str, call.command)
	case v.Null && !mayBeEmpty:
		c.x.w.failf("C44: node %d ends %q without a result, and nobody has asked for that", c.conn.p.i, call.command)
	case v.IsError(), call.isUnblocked: // A late CLIENT UNBLOCK would end the next call of the connection.
		c.restart()
	default:
		c.call = nil
		c.waker.reset()
		c.conn.then(between(c.conn.rand, 0, 200*time.Millisecond), c.prepare)
	}
}

// look compares the call's record at the owner of its key with the previous record.
func (c *sleeper) look() {
	w, call := c.x.w, c.call
	state := w.ownerState(call.key)
	if state == nil {
		return
	}
	now, before := findBlockedCall(state, call.key), call.seen
	if now == nil {
		return
	}
	now.at, now.logMs = w.now, state.ClockMs()
	call.seen = now
	if before == nil {
		w.after(between(c.waker.rand, 0, 12*time.Second), func() {
			if c.call == call {
				c.wakeWithin(0)
			}
		})
		return
	}

	if now.id != before.id {
		c.x.continued++
	}
	// The new owner has another clock, and the call has spent some time on its way. That time begins with the former
	// owner's last entry, which a stalled node applies late.
	slackMs := max(call.clockSpreadMs+(now.at-before.at+sightingPeriod).Milliseconds(), now.logMs-before.logMs)
	call.clockSpreadMs = w.clockSpreadMs()
	if shiftMs := now.deadlineMs - before.deadlineMs; max(shiftMs, -shiftMs) > slackMs {
		w.failf("C44: a move has shifted the deadline of %q by %d ms", call.command, shiftMs)
	}
	if call.hasPosition && now.position != before.position {
		w.failf("C44: a move has changed the position of %q from %s to %s", call.command, before.position, now.position)
	}
}

// wakeWithin lets another client end the call after a random delay, if the call has blocked.
func (c *sleeper) wakeWithin(delayMax time.Duration) {
	if c.call != nil && c.call.seen != nil && !c.call.isWaking {
		c.call.isWaking = true
		c.waker.then(between(c.waker.rand, 0, delayMax), c.connectWaker)
	}
}

func (c *sleeper) wakeAgain() {
	c.waker.reset()
	c.waker.then(100*time.Millisecond, c.connectWaker)
}

// connectWaker connects to any node. After the faults, the waker stays at its node, which must be able to end the call.
func (c *sleeper) connectWaker() {
	if p := c.waker.p; c.x.stopped && p != nil && p.ready() {
		c.waker.connectTo(p, c.wake)
	} else {
		c.waker.connect(c.wake)
	}
}

// wake sends the command that ends the call, and repeats the command until it has taken effect.
func (c *sleeper) wake() {
	call, waker := c.call, c.waker
	if waker.sock == nil {
		c.wakeAgain()
		return
	}

	command := call.wake
	if call.isUnblocked {
		command = []string{"CLIENT", "UNBLOCK", c.clientID}
		c.x.unblocked[c.clientID] = true
	}
	waker.ask(waker.require(func(v respclient.Value) {
		waker.reset()
		if call.isUnblocked && v.Int == 0 { // A fault may separate the two nodes, or the call may be changing shards.
			c.wakeAgain()
		}
	}), command...)
	waker.flush()
}
