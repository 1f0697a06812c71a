package sharded

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

// exchange runs commands on one side, and returns one call for each command.
type exchange func(s *side, commands []command) []call

// compare runs commands on the sharded cluster and then on one shard, and compares the replies. If a permitted
// difference has kept a command from running on the sharded cluster, that command does not run on one shard either, so
// that both still have the same data.
func (r *run) compare(commands []command, exchange exchange) {
	if r.hasDiverged {
		return
	}
	began := time.Now()
	got := exchange(r.sharded, r.sharded.bind(commands))
	duration := time.Since(began)

	remaining := slices.Clone(commands)
	mayDiffer := make([]bool, len(commands))
	for i, c := range got {
		c.duration = duration
		if c.is("ONCE") {
			c.isRetry = r.onceNumbers[c.command[2]]
			r.onceNumbers[c.command[2]] = true
		}
		d := permitted(c, r.sharded.cluster.circumstances)
		if d == nil {
			continue
		}
		r.note("    request %d, %v, gets %s", i, c.command, strings.TrimSpace(c.reply.String()))
		mayDiffer[i] = true
		switch {
		case d.effect == unknownEffect:
			r.hasDiverged = true
			return
		case d.effect == noEffect && c.is("EXEC"):
			remaining[i] = cmd("DISCARD")
		case d.effect == noEffect:
			remaining[i] = cmd("PING")
		}
	}

	for i, want := range exchange(r.single, r.single.bind(remaining)) {
		if !mayDiffer[i] && !reflect.DeepEqual(normalized(got[i]), normalized(want)) {
			r.t.Fatalf("request %d, %v, gets\n%.600v\ninstead of\n%.600v", i, commands[i], show(got[i]), show(want))
		}
		r.checkToken(got[i])
	}
}

func show(c call) string { return fmt.Sprintf("[%c] %v", c.reply.Kind, c.reply) }

// token matches the value of a lock.
var token = regexp.MustCompile(`^\d{16}$`)

// normalized returns a reply without the parts that also differ between two single servers.
func normalized(c call) transcript.Value {
	v := c.reply
	switch {
	case v.Kind == transcript.Error:
	case c.is("EXEC"):
		v.Elems = slices.Clone(v.Elems)
		for i := range min(len(v.Elems), len(c.queued)) {
			v.Elems[i] = normalized(call{command: c.queued[i].command, reply: v.Elems[i]})
		}
	case c.is("HELLO") && len(v.Elems) > 6:
		v.Elems = v.Elems[:6] // The client's ID follows.
	case c.withoutOnce().is("LOCK"), c.is("WAIT"): // WAIT counts the learner.
		v.Int = 0
	case c.is("RANGE"):
		v.Elems = slices.DeleteFunc(slices.Clone(v.Elems), func(e transcript.Value) bool { return token.Match(e.Str) })
	case c.is("RANDOMKEY") && v.Kind == transcript.Bulk:
		v.Str = nil
	case c.isAny("KEYS", "SCAN", "FT._LIST"):
		v.Elems = slices.SortedFunc(slices.Values(v.Elems), func(a, b transcript.Value) int {
			return bytes.Compare(a.Str, b.Str)
		})
	}
	return v
}

// checkToken checks that the fencing tokens of each lock increase.
func (r *run) checkToken(c call) {
	if !c.is("LOCK") || c.reply.Kind != transcript.Integer {
		return
	}
	key := c.command[1]
	if c.reply.Int <= r.tokens[key] {
		r.t.Fatalf("the token %d of %s follows the token %d", c.reply.Int, key, r.tokens[key])
	}
	r.tokens[key] = c.reply.Int
}

func (r *run) noteCommands(who string, commands []command) {
	var texts []string
	for _, words := range commands {
		texts = append(texts, words.String())
	}
	r.note("%s: %s", who, strings.Join(texts, "; "))
}

func (r *run) nameOf(a *actor) string {
	return fmt.Sprintf("client %d at %s", a.index, r.sharded.conns[a.index].node.Name)
}

// runAs compares a pipeline of an actor.
func (r *run) runAs(a *actor, commands ...command) {
	r.noteCommands(r.nameOf(a), commands)
	r.compare(commands, func(s *side, commands []command) []call {
		c := s.conns[a.index]
		calls := c.run(commands...)
		if m := s.monitors[c.node]; m != nil {
			m.await(calls)
		}
		return calls
	})
}

// runAsAdmin compares a command of the administrator in a database.
func (r *run) runAsAdmin(db int, words command) { r.runAsAdminWithPause(db, words, func() {}) }

// runAsAdminWithPause is like runAsAdmin, and calls between after the sharded cluster has replied.
func (r *run) runAsAdminWithPause(db int, words command, between func()) {
	commands := []command{cmd("SELECT", db), words}
	r.noteCommands("administrator at "+r.sharded.admin.node.Name, commands)
	r.compare(commands, func(s *side, commands []command) []call {
		if s == r.single {
			between()
		}
		return s.admin.run(commands...)
	})
}

// compareData compares the names and the values of all keys.
func (r *run) compareData() {
	for _, p := range r.places {
		r.runAsAdmin(p.db, cmd("RANGE", "-", "+"))
		for _, read := range [][]any{
			{"MGET", p.key("s0"), p.key("s1"), p.key("s2"), p.key("counter")}, {"HGETALL", p.key("hash")},
			{"LRANGE", p.key("list"), 0, -1}, {"ZRANGE", p.key("zset"), 0, -1, "WITHSCORES"},
			{"XRANGE", p.key("stream"), "-", "+"}, {"LRANGE", queueKey(p, "list"), 0, -1},
			{"LRANGE", queueKey(p, "done"), 0, -1}, {"XPENDING", queueKey(p, "group"), "workers"},
		} {
			r.runAsAdmin(p.db, cmd(read...))
		}
	}
}
