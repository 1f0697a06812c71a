package value

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Snapshots and accounted memory show the deadlines as a sorted set, whatever form they have in memory.
func TestDeadlinesEqualSortedSet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 24 {
		w := &Workspace{Config: &Config{Limits: DefaultLimits(), Seed: *testSeed(r)}}
		limits := &w.Config.Limits
		limits.ZsetMaxListpackEntries, limits.HashMaxListpackEntries, limits.SetMaxListpackEntries = 20, 60, 60
		names := [][][]byte{manyNames(15), manyNames(55), manyNames(200), edgeElements()}[round/2%4]
		typ := []Type{TypeHash, TypeSet}[round%2]
		timed, plain := newTimedValue(true), Zset{pack: packNew(nil), work: w}
		timed.pack = packNew(nil)
		for step := range 300 {
			changeDeadlines(t, r, typ, timed, &plain, names[r.IntN(len(names))])
			want := &timedValue{pack: timed.pack, table: timed.table, deadlines: fieldDeadlines{z: plain.z}}
			if plain.z == nil {
				want.deadlines.data = plain.pack
			}
			encoded, nowMs := encodeObject(nil, timed), int64(r.IntN(4))<<20
			facts := func(v *timedValue) string {
				return fmt.Sprint(v.Bytes(), v.NextDeadlineMs(), v.hiding(nowMs).due, tableBytes(nil, v))
			}
			if !bytes.Equal(encoded, encodeObject(nil, want)) || facts(timed) != facts(want) {
				t.Fatalf("round %d, step %d: the deadlines differ: %s, want %s", round, step, facts(timed), facts(want))
			}
			if step%50 == 49 {
				restored, err := codecs[typ].Decode(encoded)
				if err != nil || restored.(*timedValue).Footprint() != timed.Footprint() {
					t.Fatalf("round %d, step %d: a restored value has another footprint, or %v", round, step, err)
				}
				timed = restored.Clone().(*timedValue)
			}
		}
	}
}

// changeDeadlines makes one random change to a hash or a set, and the same change to a sorted set of its deadlines.
func changeDeadlines(t *testing.T, r *rand.Rand, typ Type, timed *timedValue, plain *Zset, name []byte) {
	h, s := plain.work.Hash(keyspace.Record{}, true, timed), plain.work.Set(keyspace.Record{}, true, timed)
	ms := int64(r.IntN(4)) << (23 * r.IntN(3))
	deadline, remove, deleteDue, stored := h.Deadline, h.Delete, h.DeleteDue, h.Stored
	set := func() { h.SetUntil(name, make([]byte, r.IntN(20)), ms) }
	if typ == TypeSet {
		deadline, remove, deleteDue, stored = s.Deadline, s.Remove, s.DeleteDue, s.Stored
		set = func() {
			s.Add(name)
			s.SetDeadline(name, ms)
		}
	}
	defer stored()
	if want, _ := plain.Score(name); deadline(name) != int64(want) {
		t.Fatalf("%.20q has another deadline than %v", name, want)
	}
	switch op := r.IntN(20); {
	case op == 0:
		want := min(3, plain.CountBelow(float64(ms), true))
		got := deleteDue(ms, 3, func(field []byte) {
			if plain.Rank(field, 0) != 0 || !plain.Delete(field) {
				t.Fatalf("%.20q has expired out of order", field)
			}
		})
		if got != want {
			t.Fatalf("%d fields have expired, want %d", got, want)
		}
	case op < 4:
		remove(name)
		plain.Delete(name)
	case ms == 0:
		set()
		plain.Delete(name)
	default:
		set()
		plain.Set(name, float64(ms))
	}
}
