package core_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/fieldset"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
	"github.com/laurocaetano/foxtail/engine/transcript/writesamples"
)

// withoutSample are the write commands that samples.txt cannot have, and why.
var withoutSample = map[string]string{
	"himport|set":    "the session rewrites its arguments, so this test has a sample of its own",
	"ft._relaywrite": "it carries the other FT. commands from shard to shard",
}

func TestEveryWriteHasASample(t *testing.T) {
	has := map[*engine.Command]bool{}
	for _, s := range writesamples.All() {
		has[s.Row()] = true
	}
	for _, row := range engine.Commands() {
		if row.Flags&engine.Write != 0 && row.Do != nil && !has[row] && withoutSample[row.Name] == "" {
			t.Errorf("%s has no sample in engine/transcript/writesamples/samples.txt", row.Name)
		}
	}
}

// replySink records the reply to a command.
type replySink struct {
	engine.Sink
	transcript.Recorder
}

func (s *replySink) Reply(int) engine.Reply { return &s.Recorder }

// do runs a command in database 0, and returns the text of the reply.
func (s *shards) do(e *engine.Engine, args ...string) string {
	s.t.Helper()
	var b engine.BatchWriter
	var words [][]byte
	for _, arg := range args {
		words = append(words, []byte(arg))
	}
	b.Command(0, words)
	sink := &replySink{engine.NoClients, transcript.Recorder{Version: 2}}
	s.index++
	if err := e.Apply(engine.Entry{Index: s.index, Term: 1, UnixMs: s.nowMs, Seed: s.index, Data: b.Bytes()},
		sink); err != nil {
		s.t.Fatal(err)
	}
	reply := sink.Take()[0]
	if reply.Kind == transcript.Error {
		s.t.Fatalf("%.80q: %s", args, reply)
	} else if reply.Kind == transcript.Bulk {
		return string(reply.Str)
	}
	return reply.String()
}

var indexName = regexp.MustCompile(`\d[)~] "?(\w+)`)

// indexes returns the definitions of the indexes of database 0.
func (s *shards) indexes(e *engine.Engine) map[string]string {
	all := map[string]string{}
	for _, name := range indexName.FindAllStringSubmatch(s.do(e, "FT._LIST"), -1) {
		all[name[1]] = s.do(e, "FT.INFO", name[1]) + s.do(e, "FT.ALIASLIST", name[1]) + s.do(e, "FT.SYNDUMP", name[1])
	}
	return all
}

// Each sample runs after the other shard has copied the database, so its effect can arrive only by the feed.
func TestEveryWriteArrivesAtAnotherShard(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	s, option := &shards{t: t, nowMs: 1_700_000_000_000}, engine.DefaultOptions()
	home := engine.New(option)
	option.NoDatabases = true
	m := &move{shards: s, number: 1, from: home, to: engine.New(option)}
	for _, args := range writesamples.Fill() {
		s.do(home, args...)
	}
	himport := writesamples.Sample("HIMPORT SET imported " + fieldset.Mark + "1:f v")
	for _, sample := range slices.Insert(writesamples.All(), 0, himport) {
		m.catchUp()
		sent := int64(0)
		var indexes map[string]string
		sample.Run(func(args []string, _ bool) string {
			indexes, sent = s.indexes(home), home.FeedLog().Last()
			reply := s.do(home, args...)
			sent = home.FeedLog().Last() - sent
			return reply
		})
		changesIndexes := !maps.Equal(indexes, s.indexes(home))
		if sent > writesamples.BytesMax || sent == 0 && !changesIndexes {
			t.Errorf("%s sends %d bytes", sample, sent)
		}
		m.catchUp()
		keys := append(sample.Words(), "changes", "other")
		if got, want := s.keysOf(m.arrived(), keys), s.keysOf(home, keys); !maps.Equal(got, want) {
			t.Fatalf("after %s, the other shard has %s", sample, firstDifference(got, want))
		}
		s.nowMs++
		if changesIndexes { // their definitions arrive at the end of the move
			want := s.indexes(home)
			for !m.step(false) {
			}
			if got := s.indexes(m.to); !maps.Equal(got, want) {
				t.Fatalf("after %s, the other shard has the index %s", sample, firstDifference(got, want))
			}
			for back := (&move{shards: s, number: m.number + 1, from: m.to, to: home}); !back.step(false); {
			}
			m = &move{shards: s, number: m.number + 2, from: home, to: m.to}
		}
	}
}

// catchUp continues a move until the other shard has all writes so far.
func (m *move) catchUp() {
	for f := m.to.Followed(); f.ID == "" || f.Offset < m.from.FeedLog().Last(); f = m.to.Followed() {
		m.step(false)
	}
}

// arrived returns a copy of the other shard in which clients can read what has arrived so far.
func (m *move) arrived() *engine.Engine {
	e, err := sessiontest.Reopen(m.to)
	if err != nil {
		m.t.Fatal(err)
	}
	m.apply(e, func(b *engine.BatchWriter) { b.MustArrive(m.number, m.db) })
	e.Detach()
	return e
}

// keysOf returns what database 0 has under some keys.
func (s *shards) keysOf(e *engine.Engine, keys []string) map[string]string {
	all := contentsOf(e, s.nowMs, keys)
	maps.DeleteFunc(all, func(key, _ string) bool { return !strings.HasSuffix(key, " in database 0") })
	return all
}

func firstDifference(got, want map[string]string) string {
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))) {
		if g, w := got[key], want[key]; g != w {
			for len(g) > 100 && len(w) > 100 && g[:100] == w[:100] {
				g, w = g[20:], w[20:]
			}
			return fmt.Sprintf("%s: %.300s\ninstead of %.300s", key, g, w)
		}
	}
	return "the same"
}
