package load

import (
	"fmt"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// types has one letter (a history.Type) for each choice of key type. Repeating a letter makes that type more likely.
const types = "rrrrrrrrrrccccaaappppeeqqqq"

// kinds are the calls that clients make on keys of each type.
var kinds = map[history.Type][]history.Kind{
	history.Register: {history.Read, history.Read, history.Read, history.Read, history.Write, history.Write, history.Write, history.Exec, history.Exec, history.Replace, history.Recreate},
	history.Counter:  {history.Read, history.Add, history.Add},
	history.Text:     {history.Read, history.Append},
	history.Pair:     {history.Read, history.Read, history.Write},
	history.Expiring: {history.Read},
	history.Queue:    {history.Read, history.Push, history.Push, history.Push, history.Pop},
}

// step performs one random operation. The given value is unique, so that each write can be recognized.
func (l *Load) step(c *client, value string) {
	switch n := c.rng.IntN(100); {
	case n < 5:
		l.writeLedger(c, value)
	case n < 10:
		l.readLedger(c)
	case n < 13:
		l.countTotal(c)
	case n < 17:
		l.publish(c)
	default:
		l.useKey(c, value)
	}
}

// useKey makes a random call on a random key. A conditional write is preceded by the read or WATCH that it depends on.
func (l *Load) useKey(c *client, value string) {
	k, first := l.take(c, history.Type(types[c.rng.IntN(len(types))]))
	defer l.give(k)
	if k.Type == history.Expiring {
		l.useExpiring(c, k, first, value)
		return
	}

	in := history.Call{Kind: kinds[k.Type][c.rng.IntN(len(kinds[k.Type]))], Arg: value, Other: c.rng.IntN(3) == 0}
	switch in.Kind {
	case history.Add:
		in.Arg = strconv.Itoa(1 + c.rng.IntN(9))
	case history.Replace:
		seen, o := l.call(c, k, history.Call{Kind: history.Read})
		if o != done {
			return
		}
		if seen.Reply != history.Null {
			in.Old = seen.Reply
		}
	case history.Exec:
		_, o := l.call(c, k, history.Call{Kind: history.Watch})
		if o == done && in.Other {
			l.call(c, k, history.Call{Kind: history.Read})
		}
		if o != done || c.conn == nil { // a new connection would watch nothing
			c.close()
			return
		}
	}
	l.call(c, k, in)
}

// onceKinds lists the kinds of calls that may be retried with ONCE: writes that neither block nor depend on connection
// state.
var onceKinds = map[history.Kind]bool{
	history.Write: true, history.Replace: true, history.Recreate: true, history.Add: true, history.Append: true, history.Push: true, history.Pop: true,
}

// call makes a call on a key and adds it to the key's history.
func (l *Load) call(c *client, k *key, in history.Call) (*history.Call, outcome) {
	multi, commands := k.Commands(&in)
	if multi {
		if !c.queue(commands) {
			return &in, refused
		}
		commands = [][]string{{"EXEC"}}
	}

	in.Client = c.id
	in.Begin = l.now()
	do := c.do
	if !multi && onceKinds[in.Kind] && c.rng.IntN(3) == 0 {
		do = c.once
	}
	v, o := do(commands[0]...)

	in.End = l.now()
	in.Reply = history.ReplyText(v)
	in.Unknown = o == unknown
	if in.Unknown {
		in.End = history.Never
	}

	if o != refused {
		k.add(&in)
	}
	// The kinds before history.Read are the writes.
	l.count(in.Kind < history.Read, o)
	return &in, o
}

// expirySlack is how much too early a key may appear to expire, because the log's timestamps are whole milliseconds.
const expirySlack = 5 * time.Millisecond

// useExpiring writes the key with a TTL on its first use, and otherwise reads it. It reports a problem if the key has
// expired too early (L5).
func (l *Load) useExpiring(c *client, k *key, first bool, value string) {
	if first {
		in := history.Call{Kind: history.Write, Arg: value, TTL: time.Duration(100+c.rng.IntN(1500)) * time.Millisecond}
		if written, o := l.call(c, k, in); o == done {
			k.slot.mu.Lock()
			defer k.slot.mu.Unlock()
			k.until = written.Begin + in.TTL
		}
		return
	}

	k.slot.mu.Lock()
	until := k.until
	k.slot.mu.Unlock()

	read, o := l.call(c, k, history.Call{Kind: history.Read})
	hasVanished := o == done && read.Reply == history.Null
	early := until - expirySlack - read.End
	if hasVanished && early > 0 && !l.moved.Load() {
		l.problem("L5: %s vanished %v before its time", k.Name, early)
	}
}

// consume runs a client that takes elements from queues with blocking commands, until Stop.
func (l *Load) consume(id int) {
	c := l.newClient(id)
	defer c.close()
	for !l.stopped() {
		k, _ := l.take(c, history.Queue)
		kind := history.BlockingMove
		if l.opt.AtMostOnce && c.rng.IntN(2) == 0 { // The model of a queue has no returns, so L12 checks those pops.
			kind = history.BlockingPop
		}
		l.call(c, k, history.Call{Kind: kind, Arg: "0.5"})
		if kind == history.BlockingMove {
			// No reply shows whether the move came before or after a concurrent push. Each such pair doubles the
			// orders that the check must try, until a read shows the queue.
			l.call(c, k, history.Call{Kind: history.Read})
		}
		l.give(k)
		if c.rng.IntN(50) == 0 {
			c.close()
		}
		l.pause(20 * time.Millisecond)
	}
}

// readAt runs a client that reads at one node only. While that node is paused or cut off, a read waits in its socket,
// and tests whether the node serves stale data after a new leader was elected.
func (l *Load) readAt(id, node int) {
	c := l.newClient(id)
	defer c.close()
	c.addrs = l.opt.Addrs[node:][:1]
	for !l.stopped() {
		k, _ := l.take(c, history.Register)
		l.call(c, k, history.Call{Kind: history.Read})
		l.give(k)
		l.pause(time.Duration(c.rng.IntN(1000)) * time.Millisecond)
	}
}

// writeLedger writes a key that is never written again.
func (l *Load) writeLedger(c *client, value string) {
	k := history.Key{Type: history.Register, Name: "{ledger:" + value + "}"}
	_, o := c.do("SET", k.Name, value)
	l.count(true, o)
	if o == done {
		l.settle(settledKey{k, value})
	}
}

// readLedger reads a key that is no longer written, and checks that its value is unchanged.
func (l *Load) readLedger(c *client) {
	l.mu.Lock()
	n := len(l.settled)
	if n == 0 {
		l.mu.Unlock()
		return
	}
	back := c.rng.IntN(min(n, settledMax-2*settledStep)) // skip the oldest keys, which may be deleted meanwhile
	if c.rng.IntN(2) == 0 {
		back = c.rng.IntN(min(n, 8))
	}
	k := l.settled[n-1-back]
	l.mu.Unlock()
	v, o := c.do(k.read()...)
	l.count(false, o)
	if o == done {
		l.compareOne(k, v)
	}
}

// countTotal increments the counter that all clients share (L3).
func (l *Load) countTotal(c *client) {
	_, o := c.do("INCR", "total")
	l.count(true, o)
	switch o {
	case done:
		l.plus(&l.totalDone)
	case unknown:
		l.plus(&l.totalUnknown)
	}
}

func (l *Load) publish(c *client) {
	if !c.connect() {
		return
	}
	c.published++
	if _, o := c.do("PUBLISH", channel(c.rng.IntN(channels)), fmt.Sprintf("%d.%d:%d", c.id, c.epoch, c.published)); o == done {
		l.plus(&l.report.Published)
	}
}
