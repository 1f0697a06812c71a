package value

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// In snapshots and in accounted memory, the expiry times of fields must look like a sorted set, however they are stored
// in memory.
func TestDeadlinesEqualSortedSet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range tier.Sample(8, 24) {
		w := &Workspace{Config: &Config{Limits: DefaultLimits(), Seed: *testSeed(r)}}
		limits := &w.Config.Limits
		limits.ZsetMaxListpackEntries, limits.HashMaxListpackEntries, limits.SetMaxListpackEntries = 20, 60, 60
		names := [][][]byte{manyNames(15), manyNames(55), manyNames(200), edgeElements()}[round/2%4]
		typ := []Type{TypeHash, TypeSet}[round%2]
		timed, plain := w.newTimedValue(packNew(nil), nil), Zset{pack: packNew(nil), work: w}
		frozen, frozenFacts := timed.Clone().(*timedValue), allFacts(timed, names)
		for step := range 300 {
			changeDeadlines(t, r, typ, timed, &plain, names[r.IntN(len(names))])
			encoded := checkDeadlines(t, timed, &plain, int64(r.IntN(4))<<20)
			if step%70 == 0 {
				if allFacts(frozen, names) != frozenFacts {
					t.Fatalf("round %d, step %d: a value has changed with its clone", round, step)
				}
				frozen, frozenFacts, timed = timed, allFacts(timed, names), timed.Clone().(*timedValue)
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
			if plain.RankAt(plain.Find(field), field) != 0 || !plain.Delete(field) {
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

// allFacts returns the snapshot encoding of a value, followed by the result of looking up each name's expiry time. The
// snapshot alone would not reveal a wrong lookup.
func allFacts(timed *timedValue, names [][]byte) string {
	b := encodeObject(nil, timed)
	for _, name := range names {
		b = fmt.Appendln(b, timed.deadline(timed.open(nil), timed.table, name, new(packSearch)))
	}
	return string(b)
}

// checkDeadlines checks that timed encodes like a value that keeps its expiry times in the sorted set plain. It returns
// the snapshot encoding.
func checkDeadlines(t *testing.T, timed *timedValue, plain *Zset, nowMs int64) []byte {
	t.Helper()
	parts, firstMs := [4][]byte{0: timed.open(nil), 2: plain.pack}, int64(0)
	if timed.table != nil {
		parts[1] = encodeObject(nil, timed.table)
	}
	if plain.z != nil {
		parts[2], parts[3] = nil, encodeObject(nil, plain.z)
	}
	encoded := []byte{timedVersion}
	for _, part := range parts {
		encoded = append(appendLength(encoded, len(part)), part...)
	}
	plain.Ascend(0, func(e ZsetEntry) bool {
		firstMs = int64(e.Score)
		return false
	})
	size := 192 + len(parts[0]) + len(parts[2]) + tableBytes(timed.table, nil) + plain.bigBytes()
	got := fmt.Sprint(timed.Bytes(), timed.NextDeadlineMs(), timed.hiding(nowMs).due, tableBytes(nil, timed))
	want := fmt.Sprint(size, firstMs, plain.CountBelow(float64(nowMs), true), plain.bigBytes())
	if got != want || !bytes.Equal(encodeObject(nil, timed), encoded) {
		t.Fatalf("the deadlines or their snapshot form differ: %s, want %s", got, want)
	}
	return encoded
}

// Each field must keep its expiry time while the segments of the hash table split, are rewritten, and merge again until
// the hash is empty.
func TestDeadlinesFollowTheirEntries(t *testing.T) {
	for _, every := range []int{1, 90} {
		r, w := rand.New(rand.NewPCG(3, 4)), &Workspace{Config: &Config{Limits: DefaultLimits()}}
		w.Config.Limits.ZsetMaxListpackEntries = 0
		h, names, want := w.Hash(keyspace.Record{}, false, nil), manyNames(3000), map[string]int64{}
		for i, name := range names {
			if i%every == 0 {
				want[string(name)] = 1 + r.Int64N(deadlineMsMax)
			}
			h.SetUntil(name, make([]byte, r.IntN(2*entryInlineMax)), want[string(name)])
			h.Replace(names[r.IntN(i+1)], make([]byte, r.IntN(2*entryInlineMax)))
		}
		for _, name := range slices.Backward(names) {
			if got := h.Deadline(name); got != want[string(name)] || h.timed.deadlines.len() != len(want) {
				t.Fatalf("%q has the deadline %d, want %d as one of %d", name, got, want[string(name)], len(want))
			}
			h.Delete(name)
			delete(want, string(name))
		}
	}
}

func TestSmallTimedHashIsUsedWithoutAllocation(t *testing.T) {
	w, field := &Workspace{Config: &Config{Limits: DefaultLimits()}}, []byte("field")
	timed, ms := w.newTimedValue(packNew(nil), nil), int64(0)
	allocs := testing.AllocsPerRun(10, func() {
		ms++
		h := hashOf(timed, w)
		h.SetUntil(field, field, ms)
		h.Stored()
		h = hashOf(timed, nil)
		h.Hide(0)
		if h.Deadline(field) != ms || !timed.isSealed() {
			t.Fatal("the hash is not sealed with its deadline")
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations, want 0", allocs)
	}
}
