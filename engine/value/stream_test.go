package value

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// streamModel is a simple reference model of a stream.
type streamModel struct {
	entries []modelEntry
	groups  map[string]map[StreamID]string // pending entries with their consumers
}

type modelEntry struct {
	ID    StreamID
	pairs string
}

func (m *streamModel) clone() streamModel {
	c := streamModel{entries: slices.Clone(m.entries), groups: map[string]map[StreamID]string{}}
	for name, pending := range m.groups {
		c.groups[name] = maps.Clone(pending)
	}
	return c
}

func (m *streamModel) between(from, to StreamID) (out []modelEntry) {
	for _, e := range m.entries {
		if !e.ID.Before(from) && !to.Before(e.ID) {
			out = append(out, e)
		}
	}
	return out
}

func (m *streamModel) remove(id StreamID) bool {
	i := slices.IndexFunc(m.entries, func(e modelEntry) bool { return e.ID == id })
	if i >= 0 {
		m.entries = slices.Delete(m.entries, i, i+1)
	}
	return i >= 0
}

func entryText(e StreamEntry) modelEntry {
	var b bytes.Buffer
	e.Each(func(field, val Element) { fmt.Fprintf(&b, "%s=%s ", field.Append(nil), val.Append(nil)) })
	return modelEntry{e.ID, b.String()}
}

func checkStream(t *testing.T, what string, r *rand.Rand, s *Stream, m *streamModel) {
	t.Helper()
	from, to := StreamID{uint64(r.IntN(300)), uint64(r.IntN(3))}, StreamID{uint64(r.IntN(300)), uint64(r.IntN(3))}
	for _, ends := range [][2]StreamID{{from, to}, {{}, StreamIDMax}} {
		var got, reversed []modelEntry
		s.Ascend(ends[0], ends[1], func(e StreamEntry) bool { got = append(got, entryText(e)); return true })
		s.Descend(ends[0], ends[1], func(e StreamEntry) bool { reversed = append(reversed, entryText(e)); return true })
		want := m.between(ends[0], ends[1])
		slices.Reverse(reversed)
		if !slices.Equal(got, want) || !slices.Equal(reversed, want) {
			t.Fatalf("%s: from %v to %v: %d entries, backwards %d, want %d", what, ends[0], ends[1], len(got), len(reversed), len(want))
		}
		if n := s.Count(ends[0], ends[1], 1<<30); n != len(want) {
			t.Fatalf("%s: count from %v to %v is %d, want %d", what, ends[0], ends[1], n, len(want))
		}
		if n := s.Count(ends[0], ends[1], 3); n != min(len(want), 3) {
			t.Fatalf("%s: count up to 3 is %d of %d", what, n, len(want))
		}
	}
	var first, last StreamID
	if n := len(m.entries); n > 0 {
		first, last = m.entries[0].ID, m.entries[n-1].ID
	}
	if s.First != first || s.LastID() != last || s.Length != len(m.entries) {
		t.Fatalf("%s: %v to %v, %d entries, want %v to %v, %d", what, s.First, s.LastID(), s.Length, first, last, len(m.entries))
	}
	for name, want := range m.groups {
		checkGroup(t, what, s.Group([]byte(name)), want)
	}
	checkCodec(t, what, s, encodeObject, codecFor(decodeStream).Decode)
}

func checkGroup(t *testing.T, what string, g *StreamGroup, want map[StreamID]string) {
	t.Helper()
	owned := 0
	g.Consumers.Scan(func(x StreamConsumerItem) bool {
		x.Consumer.Pending.Scan(func(id StreamID) bool {
			owned++
			if want[id] != x.Name {
				t.Fatalf("%s: %v is pending for %q, want %q", what, id, x.Name, want[id])
			}
			return true
		})
		return true
	})
	g.Pending.Scan(func(p PendingEntry) bool {
		if want[p.ID] != p.Consumer {
			t.Fatalf("%s: the group has %v for %q, want %q", what, p.ID, p.Consumer, want[p.ID])
		}
		return true
	})
	if owned != len(want) || g.Pending.Len() != len(want) {
		t.Fatalf("%s: %d pending, %d of consumers, want %d", what, g.Pending.Len(), owned, len(want))
	}
}

func TestStreamAgainstSlice(t *testing.T) {
	for seed := range uint64(repeats(tier.Sample(2, 4), 12)) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { streamModelRun(t, seed) })
	}
}

func streamModelRun(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 5))
	limits := Limits{StreamNodeMaxBytes: []int{0, 100, 4096}[r.IntN(3)], StreamNodeMaxEntries: []int{0, 3, 20}[r.IntN(3)]}
	type frozen struct {
		s *Stream
		m streamModel
	}
	var clones []frozen
	s, m := NewStream(), streamModel{groups: map[string]map[StreamID]string{}}
	for range 1500 {
		group := []byte{"gh"[r.IntN(2)]}
		id := StreamID{uint64(r.IntN(int(s.Last.Ms) + 2)), uint64(r.IntN(3))}
		switch op := r.IntN(20); {
		case op == 0:
			m.remove(id)
			s.Remove(id)
		case op == 1 && r.IntN(4) == 0:
			keep := int64(r.IntN(s.Length + 1))
			n := s.Trim(&StreamTrim{ByLength: true, MaxLen: keep, Approx: r.IntN(2) == 0})
			m.entries = slices.Clone(m.entries[n:])
			if int64(len(m.entries)) < keep {
				t.Fatalf("trimmed to %d, want at least %d", len(m.entries), keep)
			}
		case op == 2 && r.IntN(4) == 0:
			n := s.Trim(&StreamTrim{ByID: true, MinID: id})
			m.entries = slices.DeleteFunc(slices.Clone(m.entries), func(e modelEntry) bool { return e.ID.Before(id) })
			if len(m.entries) != s.Length {
				t.Fatalf("trimmed by ID: %d removed, %d left, want %d", n, s.Length, len(m.entries))
			}
		case op == 3 && r.IntN(5) == 0:
			clones = append(clones, frozen{s, m.clone()})
			s = s.Clone().(*Stream)
		case op == 4:
			if s.AddGroup(group, StreamID{}, 0) != nil {
				m.groups[string(group)] = map[StreamID]string{}
			}
		case op < 10 && s.Group(group) != nil:
			groupStep(r, s, s.MutableGroup(s.Group(group)), id, m.groups[string(group)])
		default:
			id = StreamID{s.Last.Ms, s.Last.Seq + 1}
			if r.IntN(3) > 0 {
				id = StreamID{s.Last.Ms + uint64(r.IntN(2)) + 1, uint64(r.IntN(2))}
			}
			pairs := [][]byte{[]byte("f"), fmt.Appendf(nil, "%d", r.IntN(1e6)), []byte("g"), []byte(randomString(r))}
			if r.IntN(4) == 0 {
				pairs = pairs[:2]
			}
			s.Append(id, pairs, &limits)
			var text strings.Builder
			for i := 0; i < len(pairs); i += 2 {
				fmt.Fprintf(&text, "%s=%s ", pairs[i], pairs[i+1])
			}
			m.entries = append(m.entries, modelEntry{id, text.String()})
		}
	}
	checkStream(t, "stream", r, s, &m)
	for i, f := range clones {
		checkStream(t, fmt.Sprint("clone ", i), r, f.s, &f.m)
	}
}

func groupStep(r *rand.Rand, s *Stream, g *StreamGroup, id StreamID, pending map[StreamID]string) {
	name := []byte{"abc"[r.IntN(3)]}
	u := g.Consumer(name)
	switch {
	case u == nil:
		s.AddConsumer(g, name, 5)
	case r.IntN(30) == 0:
		s.DropConsumer(g, u)
		maps.DeleteFunc(pending, func(_ StreamID, owner string) bool { return owner == string(name) })
	case r.IntN(3) == 0:
		s.Acknowledge(g, id)
		delete(pending, id)
	default:
		s.Deliver(g, g.MutableConsumer(u), PendingEntry{ID: id, DeliveredMs: 7, Deliveries: 1})
		pending[id] = string(name)
	}
}

func FuzzDecodeStream(f *testing.F) {
	s := NewStream()
	limits := DefaultLimits()
	for i := range 150 {
		s.Append(StreamID{uint64(i + 1), 0}, [][]byte{[]byte("field"), fmt.Append(nil, i)}, &limits)
	}
	s.Remove(StreamID{3, 0})
	s.AddGroup([]byte("g"), StreamID{2, 0}, ReadUnknown)
	g := s.Group([]byte("g"))
	s.Deliver(g, s.AddConsumer(g, []byte("c"), 1), PendingEntry{ID: StreamID{2, 0}})
	f.Add(encodeObject(nil, s))
	f.Fuzz(func(t *testing.T, b []byte) {
		o, err := codecFor(decodeStream).Decode(b)
		if err != nil {
			return
		}
		checkCodec(t, "stream", o, encodeObject, codecFor(decodeStream).Decode)
		s := o.(*Stream)
		n := 0
		s.Descend(StreamID{}, StreamIDMax, func(e StreamEntry) bool {
			n++
			return entryText(e).ID == e.ID
		})
		if n != s.Length {
			t.Fatalf("%d entries backwards, %d counted", n, s.Length)
		}
		if id, ok := s.Last.Next(); ok {
			s.Append(id, [][]byte{[]byte("field"), []byte("x")}, &limits)
		}
		s.Trim(&StreamTrim{ByLength: true, MaxLen: 1})
	})
}

// A corrupted stream must either be rejected, or be readable without a panic.
func TestDamagedStreamsAreRefused(t *testing.T) {
	s := NewStream()
	limits := Limits{StreamNodeMaxEntries: 3}
	for i := range 8 {
		s.Append(StreamID{uint64(i + 1), 0}, [][]byte{[]byte("f"), []byte("v"), fmt.Appendf(nil, "f%d", i%3), []byte("w")}, &limits)
	}
	g := s.AddGroup([]byte("g"), StreamID{}, 0)
	s.Deliver(g, s.AddConsumer(g, []byte("c"), 1), PendingEntry{ID: StreamID{1, 0}, Deliveries: 1})
	data := encodeObject(nil, s)
	r := rand.New(rand.NewPCG(3, 3))
	for range repeats(tier.Sample(1000, 5000), 30_000) {
		b := bytes.Clone(data)
		b[r.IntN(len(b))] = byte(r.IntN(256))
		if o, err := codecFor(decodeStream).Decode(b); err == nil {
			checkCodec(t, fmt.Sprintf("%x", b), o, encodeObject, codecFor(decodeStream).Decode)
			o.(*Stream).Descend(StreamID{}, StreamIDMax, func(e StreamEntry) bool { entryText(e); return true })
		}
	}
}
