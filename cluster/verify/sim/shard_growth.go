package sim

import (
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In half of the runs with shards, the second shard is added under load. The clients then have connections, blocked
// calls, subscriptions, caches and transactions that are older than that shard. Faults would end most of those
// connections, so the faults begin only when data has moved and the actors have checked their clients.

// A growthChecker is an actor that checks its clients after the first move to a shard that was added under load.
type growthChecker interface {
	checkAfterGrowth()
}

// grow adds the second shard, if the cluster has started without that shard.
func (w *world) grow() {
	if !w.awaitsShard {
		return
	}
	r := w.rng("growth", 0)
	w.faults.alone = never
	transactions := w.openTransactions()
	w.runFor(between(r, 300*time.Millisecond, 2500*time.Millisecond))

	w.trace.add(0, "grow", "")
	w.awaitsShard = false
	w.startShard()
	added := w.checkers[otherShard-1]
	w.until("data moves to the new shard", settleLimit, func() bool { return added.owned.parts != 0 })
	w.runFor(between(r, 0, 300*time.Millisecond))

	for _, t := range transactions {
		t.finish()
	}
	for _, a := range w.actors {
		if x, ok := a.(growthChecker); ok {
			x.checkAfterGrowth()
		}
	}
	w.faults.alone = w.now
}

// openTransaction is a client that sends MULTI before the second shard exists, and EXEC after the first move (C7).
type openTransaction struct {
	conn    *handlerConn
	key     string
	watches bool // the client watches its key, and changes that key before MULTI, so EXEC must abort
}

func (w *world) openTransactions() (all []*openTransaction) {
	for tag := range tagsMax {
		r := w.rng("open transaction", tag)
		t := &openTransaction{key: "open{" + strconv.Itoa(tag) + "}", watches: r.IntN(2) == 0}
		t.conn = newHandlerConn(w, r, func() { t.conn.reset() })
		t.conn.connectTo(w.member(nil), t.begin)
		all = append(all, t)
	}
	return all
}

func (t *openTransaction) begin() {
	accept := t.conn.require(nil)
	if t.watches {
		t.conn.ask(accept, "WATCH", t.key)
		t.conn.ask(accept, "SET", t.key, "changed")
	}
	t.conn.ask(accept, "MULTI")
	t.conn.ask(accept, "SET", t.key, "committed")
	t.conn.send()
}

// finish sends EXEC, and waits for the reply. Other clients may have filled the memory meanwhile.
func (t *openTransaction) finish() {
	c := t.conn
	want := "*1 " + history.OK
	if t.watches {
		want = history.Null
	}

	c.ask(func(v respclient.Value) {
		got := history.ReplyText(v)
		if got != want && !(c.w.evicts && isRefusal(got)) {
			c.w.failf("C7: node %d replies %q to a transaction that is older than a shard, want %q", c.p.i, got, want)
		}
		c.reset()
	}, "EXEC")
	c.send()
	c.w.until("a reply to a transaction that is older than a shard", readLimit, func() bool { return c.sock == nil })
}
