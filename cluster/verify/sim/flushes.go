package sim

import (
	"slices"
	"strconv"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs with a second shard, a client keeps sending FLUSHDB and FLUSHALL, with and without ONCE. It also repeats
// calls of ONCE that were answered, as a client does that has lost the reply. Each call may empty each slot range and
// database at most once, and must have emptied all of them if it replies OK (C45).
//
// Each range has a marker key, whose only writer keeps sending SET NX GET with rising numbers. The reply is thus the
// number of the first write after the latest flush, which this file calls the generation of the key.

// flushes implements actor.
type flushes struct {
	w       *world
	flusher *flusher
	markers []*marker
	calls   []*flushCall
	stopped bool
}

// flushCall is one flush, with all its attempts.
type flushCall struct {
	command    []string
	isAll      bool // the command is FLUSHALL
	begin, end time.Duration
	isOK       bool // an attempt was acknowledged at the time end
	isInDoubt  bool // an attempt has an unknown outcome
}

func (f *flushCall) isOnce() bool { return f.command[0] == "ONCE" }

// covers reports whether the call flushes a database.
func (f *flushCall) covers(db int) bool { return f.isAll || db == 0 }

// addFlushes adds the actor of a run with flushes, and removes the workloads whose checks expect their keys to stay.
func (w *world) addFlushes() {
	w.flushes = w.flushes && !w.forgets()
	if !w.flushes {
		return
	}

	x := &flushes{w: w}
	x.flusher = &flusher{x: x}
	x.flusher.conn = newHandlerConn(w, w.rng("flusher", 0), x.flusher.restart)
	for tag := range tagsMax {
		x.addMarker(0, tag)
	}
	x.addMarker(sessionsGroup, 0)
	x.addMarker(otherShard, 0)

	w.lockers = &lockers{w: w}
	w.vectors = nil
	w.applications = nil
	w.popDelivery = ""
	w.actors = append(slices.DeleteFunc(w.actors, func(a actor) bool {
		switch a.(type) {
		case *caches, *audience, *waiters, *claims:
			return false
		}
		return true
	}), x)
}

func (x *flushes) addMarker(db, tag int) {
	m := &marker{x: x, db: db, key: "marker{" + strconv.Itoa(tag) + "}"}
	m.conn = newHandlerConn(x.w, x.w.rng("marker", len(x.markers)), m.restart)
	x.markers = append(x.markers, m)
}

func (x *flushes) start() {
	x.flusher.restart()
	for _, m := range x.markers {
		m.restart()
	}
}

// end waits for the outcome of the last flush, and lets each marker see that outcome.
func (x *flushes) end() {
	x.flusher.isStopping = true
	x.w.until("the last flush has a reply", settleLimit, func() bool { return x.flusher.current == nil })
	x.flusher.conn.reset()

	since := x.w.now
	x.w.until("each marker is written after the last flush", settleLimit, func() bool {
		return !slices.ContainsFunc(x.markers, func(m *marker) bool {
			return len(m.seen) == 0 || m.seen[len(m.seen)-1].begin < since
		})
	})
	x.stopped = true
	for _, m := range x.markers {
		m.restart()
	}
}

func (x *flushes) check() {
	for _, m := range x.markers {
		calls := slices.DeleteFunc(slices.Clone(x.calls), func(f *flushCall) bool {
			return !f.covers(m.db) || !f.isOK && !f.isInDoubt
		})
		m.checkFlushed(calls)
		m.checkKept(calls)
	}
	x.w.trace.add(0, "flushes", "%d calls", len(x.calls))
}

// flusher is the client that sends one flush at a time.
type flusher struct {
	x          *flushes
	conn       *handlerConn
	session    string
	current    *flushCall // the call that awaits a reply
	isStopping bool
}

func (c *flusher) restart() {
	if c.current != nil {
		c.current.isInDoubt = true
		c.current = nil
	}
	c.conn.reset()
	c.pause()
}

func (c *flusher) pause() {
	c.conn.then(c.x.w.load.think(c.conn.rand)+between(c.conn.rand, 0, 400*time.Millisecond), c.next)
}

func (c *flusher) next() {
	conn := c.conn
	switch {
	case c.isStopping:
	case conn.sock == nil:
		conn.connect(c.next)
	case conn.rand.IntN(8) == 0:
		c.restart()
	case c.session == "":
		conn.ask(conn.require(func(v respclient.Value) {
			c.session = v.Str
			c.pause()
		}), "ONCE", "NEW")
		conn.flush()
	default:
		c.current = c.choose()
		conn.ask(c.answered, c.current.command...)
		conn.flush()
	}
}

// choose returns the last call if that call is to be repeated, and otherwise a new call.
func (c *flusher) choose() *flushCall {
	x, r := c.x, c.conn.rand
	if n := len(x.calls); n > 0 && x.calls[n-1].isOnce() && r.IntN(3) > 0 {
		return x.calls[n-1]
	}

	f := &flushCall{command: []string{"FLUSHDB"}, isAll: r.IntN(2) == 0, begin: x.w.now, end: never}
	if f.isAll {
		f.command = []string{"FLUSHALL"}
	}
	x.calls = append(x.calls, f)
	if r.IntN(2) == 0 {
		f.command = append([]string{"ONCE", c.session, strconv.Itoa(len(x.calls))}, f.command...)
	}
	return f
}

func (c *flusher) answered(v respclient.Value) {
	w, f := c.x.w, c.current
	c.current = nil
	w.trace.add(c.conn.p.i, "flush", "%q: %s", f.command, v.Str)

	isRepeated := f.isOK || f.isInDoubt
	switch {
	case !v.IsError():
		f.isOK, f.end = true, min(f.end, w.now)
	case isUncertain(v):
		f.isInDoubt = true
	case isRefusal("-" + v.Str):
	case strings.HasPrefix(v.Str, "NOREPLY") && isRepeated && w.handovers.occurred(f.begin, w.now):
	default:
		w.failf("C45: node %d replies %q to %q", c.conn.p.i, v.Str, f.command)
	}
	c.pause()
}

// marker is the client that writes one marker key.
type marker struct {
	x      *flushes
	conn   *handlerConn
	db     int
	key    string
	writes int
	seen   []generationSeen
}

// generationSeen is the result of one acknowledged write of a marker key.
type generationSeen struct {
	generation string
	begin, end time.Duration
}

func (m *marker) restart() {
	m.conn.reset()
	if !m.x.stopped {
		m.conn.then(m.x.w.load.think(m.conn.rand), func() { m.conn.connect(m.selectDatabase) })
	}
}

func (m *marker) selectDatabase() {
	if m.conn.sock == nil {
		m.restart()
		return
	}
	m.conn.ask(m.conn.require(func(respclient.Value) { m.write() }), "SELECT", strconv.Itoa(m.db))
	m.conn.flush()
}

func (m *marker) write() {
	w := m.x.w
	m.writes++
	seen := generationSeen{generation: strconv.Itoa(m.writes), begin: w.now}
	m.conn.ask(m.conn.require(func(v respclient.Value) {
		if !v.Null {
			seen.generation = v.Str
		}
		seen.end = w.now
		m.seen = append(m.seen, seen)
		m.conn.then(w.load.think(m.conn.rand), m.write)
	}), "SET", m.key, seen.generation, "NX", "GET")
	m.conn.flush()
}

// checkFlushed fails the run if a generation from before an acknowledged flush is seen after that flush.
func (m *marker) checkFlushed(calls []*flushCall) {
	firstSeenAt := map[string]time.Duration{}
	for _, s := range m.seen {
		since, isKnown := firstSeenAt[s.generation]
		if !isKnown {
			firstSeenAt[s.generation] = s.end
			continue
		}
		for _, f := range calls {
			if since < f.begin && f.end < s.begin {
				m.x.w.failf("C45: %q, sent at %v, has replied OK at %v, and %s of database %d remains",
					f.command, f.begin, f.end, m.key, m.db)
			}
		}
	}
}

// checkKept fails the run unless each new generation has a call of its own that was under way at that time. Of several
// such calls, the call that ends first is taken, which leaves the most calls for the later generations.
func (m *marker) checkKept(calls []*flushCall) {
	isUsed := map[*flushCall]bool{}
	for i := 1; i < len(m.seen); i++ {
		before, after := m.seen[i-1], m.seen[i]
		if before.generation == after.generation {
			continue
		}

		isUnderWay := func(f *flushCall) bool { return f.begin <= after.end && before.begin <= f.end }
		mayRepeat := func(f *flushCall) bool {
			return isUnderWay(f) && !f.isOnce() && m.x.w.handovers.occurred(f.begin, min(f.end, after.end))
		}
		var cause *flushCall
		for _, f := range calls {
			if isUnderWay(f) && !isUsed[f] && (cause == nil || f.end < cause.end) {
				cause = f
			}
		}
		if cause == nil && m.x.w.excuseIf(flushRepeatedByMove, slices.ContainsFunc(calls, mayRepeat)) {
			continue
		}
		if cause == nil {
			m.x.w.failf("C45: %s of database %d was deleted between %v and %v, by a flush that had ended or had "+
				"already deleted the key", m.key, m.db, before.begin, after.end)
		}
		isUsed[cause] = true
	}
}
