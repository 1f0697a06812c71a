package vectors

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"
)

func mustDecode(t testing.TB, x *Index) *Index {
	t.Helper()
	var encoded []byte
	rest := x.Encode(nil, func(b []byte) []byte { encoded = append(encoded, b...); return b[:0] })
	encoded = append(encoded, rest...)
	decoded, rest, err := DecodeIndex(append(encoded, 42))
	if err != nil || !bytes.Equal(rest, []byte{42}) {
		t.Fatalf("%v, with %d bytes left", err, len(rest))
	}
	if !bytes.Equal(decoded.AppendTo(nil), encoded) || decoded.Bytes() != x.Bytes() ||
		decoded.Pending() != x.Pending() {
		t.Fatal("the decoded index differs")
	}
	return decoded
}

// The set grows and shrinks, so that it builds and drops its graph, while another goroutine computes the graph edits.
//
//ci:race
func TestReplicasStayEqual(t *testing.T) {
	g := newGroups(8, 4, 6, 0.5)
	leader, replica := g.index(Bytes, 24), g.index(Bytes, 24)
	var stages [freeing + 1]bool
	var resets int
	for round := range 400 {
		clone, chosen := leader.Clone(), make(chan [][]byte)
		go func() {
			var all [][]byte
			for len(all) <= round%7 && clone.NeedsWork() {
				all = append(all, clone.Work(Limits{Vectors: 1 + round%5}))
			}
			chosen <- all
		}()
		for range g.IntN(12) {
			if slots := liveSlots(leader); len(slots) > 0 && g.IntN(10) < []int{1, 5, 9, 10}[round/25%4] {
				slot := slots[g.IntN(len(slots))]
				leader.Remove(slot)
				replica.Remove(slot)
			} else if v := [][]float32{g.next(), g.next(), g.centres[0]}[g.IntN(3)]; mustAdd(t, leader, v) !=
				mustAdd(t, replica, v) {
				t.Fatal("the slots differ")
			}
		}
		for _, e := range <-chosen {
			linked := leader.linked.count
			if err := errors.Join(leader.Apply(e), replica.Apply(e), leader.Check()); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
			stages[leader.compaction.stage] = true
			if linked > 0 && leader.linked.count == 0 {
				resets++
			}
		}
		v := g.next()
		one, _ := searchFor(t, leader, v, Search{Count: 3})
		other, _ := searchFor(t, replica, v, Search{Count: 3})
		if !slices.Equal(one, other) || len(one) != min(3, leader.Len()) ||
			!bytes.Equal(leader.AppendTo(nil), replica.AppendTo(nil)) {
			t.Fatalf("round %d: the replica differs", round)
		}
		if round%3 == 0 {
			replica = mustDecode(t, replica)
		}
	}
	if slices.Contains(stages[:], false) || resets == 0 {
		t.Errorf("the test has seen the stages %v and %d resets", stages, resets)
	}
}

func TestEditsOfAFormerLeaderAreStale(t *testing.T) {
	g := newGroups(9, 2, 4, 1)
	x := g.fill(t, g.index(Bytes, 8), 40)
	former, present := x.Clone(), x.Clone()
	first, second := former.Work(Limits{Vectors: 3}), former.Work(Limits{Vectors: 3})
	applied := present.Work(Limits{Vectors: 2})
	if err := x.Apply(applied); err != nil {
		t.Fatal(err)
	}
	for i, e := range [][]byte{first, second, applied} {
		if err := x.Apply(e); !errors.Is(err, ErrStale) || x.Edits() != 1 {
			t.Errorf("edits %d: %v", i, err)
		}
	}
}

// compactingIndex returns a small index in the middle of a compaction, with vectors in every possible state.
func compactingIndex(t testing.TB) *Index {
	g := newGroups(10, 2, 3, 1)
	x := NewIndex(IndexOptions{StoreOptions: StoreOptions{Dim: 3}, M: 2, LinkFrom: 4})
	mustAdd(t, x, g.centres[0])
	mustAdd(t, g.fill(t, x, 18), g.centres[0])
	settle(t, x)
	for _, slot := range []uint32{0, 3, 9} {
		x.Remove(slot)
	}
	for x.compaction.stage != mending {
		x.Work(Limits{})
	}
	g.fill(t, x, 4).Remove(21)
	x.Remove(5)
	return x
}

// wantUsable checks that an index that was decoded from corrupted bytes can be searched, can build its graph, and
// survives a snapshot.
func wantUsable(t testing.TB, x *Index) {
	v := make([]float32, x.Options().Dim)
	v[0] = 1
	for range 2 {
		one, _ := searchFor(t, x, v, Search{Count: 3})
		if other, _ := searchFor(t, mustDecode(t, x), v, Search{Count: 3}); !slices.Equal(one, other) ||
			len(one) != min(3, x.Len()) {
			t.Fatalf("found %v, and after a snapshot %v", one, other)
		}
		mustAdd(t, x, v)
		for clone, left := x.Clone(), 100+x.Slots(); x.NeedsWork(); left-- {
			if err := x.Apply(clone.Work(Limits{})); err != nil || left == 0 {
				t.Fatalf("%d pending: %v", x.Pending(), err)
			}
		}
	}
}

func tryEdits(t testing.TB, x *Index, body []byte) {
	changed := x.Clone()
	if changed.Apply(binary.LittleEndian.AppendUint32(slices.Clone(body), crc32.Checksum(body, editsTable))) == nil {
		wantUsable(t, changed)
	} else if !bytes.Equal(changed.AppendTo(nil), x.AppendTo(nil)) {
		t.Fatal("edits that were refused have changed the index")
	}
}

func trySnapshot(t testing.TB, b []byte) {
	if x, _, err := DecodeIndex(b); err == nil {
		wantUsable(t, x)
	}
}

func TestCorruptEditsAndSnapshotsAreRejected(t *testing.T) {
	x := compactingIndex(t)
	e, snapshot := x.Clone().Work(Limits{}), x.AppendTo(nil)
	flipped := func(b []byte, i int) []byte {
		b = slices.Clone(b)
		b[i] ^= 1 << (i % 3)
		return b
	}
	for i := range e {
		if x.Apply(flipped(e, i)) == nil || x.Apply(e[:i]) == nil {
			t.Fatalf("damage at byte %d of edits is not seen", i)
		}
		tryEdits(t, x, flipped(e, i)[:len(e)-4])
	}
	for i := range snapshot {
		if _, _, err := DecodeIndex(snapshot[:i]); err == nil {
			t.Fatalf("a snapshot that ends at byte %d is taken", i)
		}
		trySnapshot(t, flipped(snapshot, i))
	}
}

func FuzzApply(f *testing.F) {
	x := compactingIndex(f)
	for _, vectors := range []int{1, 32} {
		e := x.Clone().Work(Limits{Vectors: vectors})
		f.Add(e[:len(e)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) { tryEdits(t, x, body) })
}

func FuzzDecodeIndex(f *testing.F) {
	f.Add(compactingIndex(f).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) { trySnapshot(t, b) })
}
