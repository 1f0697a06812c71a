package sharded

import (
	"bytes"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

// steps lists what a client can do next. Only one step runs at a time, so that one server has only one correct result.
var steps = []kind[func(*run, *actor)]{
	{"pipeline", 100, runPipeline},
	{"open-multi", 5, openTransaction},
	{"cache", 8, fillCache},
	{"subscribe", 6, subscribe},
	{"block", 14, block},
	{"serve", 9, serve},
	{"interrupt", 4, interrupt},
	{"timeout", 1, timeOut},
	{"retry", 3, retry},
	{"scan", 2, scan},
	{"slow-reader", 1, readSlowly},
	{"leave", 3, leave},
	{"http", 10, requestOverHTTP},
}

func runPipeline(r *run, a *actor) {
	r.runAs(a, r.script.pipeline(a, pick(r.script, 1, 2, 4, 8, 16))...)
}

// closeTransaction ends an open transaction, before a step that needs the replies to its commands.
func (r *run) closeTransaction(a *actor) {
	if a.isInMulti {
		r.runAs(a, r.script.endTransaction(a)...)
	}
}

// openTransaction leaves a transaction open for a later step.
func openTransaction(r *run, a *actor) {
	s := r.script
	r.closeTransaction(a)
	var commands []command
	if s.oneIn(2) {
		commands = s.watch(a)
	}
	r.runAs(a, append(commands, s.beginTransaction(a, s.body(s.pin(a))...)...)...)
}

// fillCache turns tracking on, and reads a key of each place.
func fillCache(r *run, a *actor) {
	s := r.script
	commands := append(s.endTransaction(a), s.track(a)...)
	for _, p := range r.places {
		commands = append(commands, a.in(p, append(s.caching(a), cmd("GET", s.stringKey(p)))...)...)
	}
	r.runAs(a, commands...)
}

// retry sends a call inside ONCE, and retries the call after a write and, if data moves, after a whole move.
func retry(r *run, a *actor) {
	s := r.script
	i := s.rng.IntN(len(r.places))
	p := r.places[i]
	choices := []command{s.write(p), s.keylessScript()}
	if s.flushBlockers == 0 {
		choices = append(choices, cmd("FLUSHDB"), cmd("FLUSHALL"))
	}
	attempt := s.withOnce(a, p, pick(s, choices...))
	r.runAs(a, append(s.endTransaction(a), a.in(p, attempt, cmd("SET", p.key("s0"), s.number()))...)...)

	if r.motion == moving {
		r.sharded.cluster.awaitMoves()
		r.startMove(r.units[i])
		r.sharded.cluster.awaitMoves()
	}
	// The retry comes from any connection, behind a write that may still be in progress.
	other, retrier := s.place(), pick(s, r.idleActors()...)
	retrier.user = a.user
	r.runAs(retrier, slices.Concat(s.endTransaction(retrier), []command{cmd(login(a.user)...)},
		retrier.in(other, s.write(other)), retrier.in(p, attempt, cmd("GET", p.key("s0"))))...)
}

// scan compares the keys of a whole iteration, because the pages and the cursors may differ.
func scan(r *run, a *actor) {
	s := r.script
	r.runAs(a, append(s.endTransaction(a), a.in(s.place())...)...)
	first := cmd("SCAN", 0, "COUNT", pick(s, 2, 10, 1000))
	r.noteCommands(r.nameOf(a), []command{first})
	r.compare([]command{first}, func(s *side, _ []command) []call {
		var keys []transcript.Value
		for cursor := ""; cursor != "0"; {
			page := s.conns[a.index].must("SCAN", max(cursor, "0"), "COUNT", first[3])
			cursor = string(page.Elems[0].Str)
			keys = append(keys, page.Elems[1].Elems...)
		}
		slices.SortFunc(keys, func(a, b transcript.Value) int { return bytes.Compare(a.Str, b.Str) })
		keys = slices.CompactFunc(keys, func(a, b transcript.Value) bool { return bytes.Equal(a.Str, b.Str) })
		return []call{{command: first, reply: transcript.Value{Kind: transcript.Array, Elems: keys}}}
	})
}

// readSlowly sends a pipeline whose large replies fill the buffers on their way, before the client begins to read.
func readSlowly(r *run, a *actor) {
	s := r.script
	commands := s.endTransaction(a)
	for range 4 {
		p := s.place()
		key := p.key("large")
		commands = append(commands, a.in(p, cmd("SETRANGE", key, pick(s, 400_000, 4_500_000), "y"), cmd("GET", key),
			s.data(p), cmd("DEL", key))...)
		commands = append(commands, s.pipeline(a, 2)...)
	}
	r.noteCommands(r.nameOf(a)+", reading slowly", commands)
	r.compare(commands, func(s *side, commands []command) []call {
		c := s.conns[a.index]
		c.send(commands...)
		if s == r.sharded {
			time.Sleep(50 * time.Millisecond) // No result depends on the length of this pause.
		}
		return c.receive(commands...)
	})
}

// leave ends a connection with QUIT or by closing its sending half. The client must still get all replies.
func leave(r *run, a *actor) {
	s := r.script
	r.unsubscribe(a)
	commands := s.endTransaction(a)
	for range 8 {
		p := s.place()
		commands = append(commands, a.in(p, s.data(p))...)
	}
	quits := s.oneIn(2)
	if quits {
		commands = append(commands, cmd("QUIT"))
	}
	r.noteCommands(r.nameOf(a)+", leaving", commands)
	r.compare(commands, func(s *side, commands []command) []call {
		c := s.conns[a.index]
		if quits {
			c.send(commands...)
		} else {
			c.sendLast(commands...)
		}
		defer c.awaitEnd()
		return c.receive(commands...)
	})
	r.reconnect(a)
}

// reconnect replaces the connections of an actor.
func (r *run) reconnect(a *actor) {
	a.reset()
	a.node = r.script.rng.IntN(nodesMax)
	for _, s := range r.sides() {
		s.conns[a.index].close()
		s.connect(a)
	}
}
