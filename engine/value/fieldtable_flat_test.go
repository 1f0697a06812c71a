package value

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// observed returns all that replies and snapshots can show of a table.
func observed(table *fieldTable, seed uint64) []byte {
	r := rand.New(rand.NewPCG(seed, 1))
	b := fmt.Append(encodeObject(nil, table), table.Bytes(), table.Footprint())
	note := func(field, value []byte) { b = append(append(b, field...), value...) }
	for _, cursor := range []uint64{0, r.Uint64N(1 << 32), 1 << 32} {
		next := table.scan(cursor, 1+r.IntN(9), note)
		b = fmt.Append(b, next)
	}
	if table.len() > 0 {
		note(table.random(r))
	}
	return fmt.Append(b, r.Uint64())
}

func TestFlatTableEqualsOneSegment(t *testing.T) {
	tier.Medium(t)
	r, w := rand.New(rand.NewPCG(1, 2)), &Workspace{Config: &Config{}}
	lengths, flats := []int{0, 1, 5, 5, 20, 126, 127, 128, entryInlineMax + 1, flatBytesMax}, 0
	for round := range 200 {
		w.Config.Seed = *testSeed(r)
		got, want := w.newTable(), newFieldTable(&w.Config.Seed)
		want.unfold()
		for step := range uint64(40) {
			field := bytes.Repeat([]byte{byte(r.IntN(1 + round%3))}, lengths[r.IntN(8)])
			value := bytes.Repeat([]byte{byte(step)}, lengths[r.IntN(len(lengths)-round%2)])
			clone, before := got.clone, observed(got, step)
			if got.staged { // A table that is still being built in bulk cannot be cloned.
				clone = want.clone
			}
			frozen := clone()
			if int(step) > round%20 && r.IntN(2) == 0 {
				got.delete(field)
				want.delete(field)
			} else if w.put(got, field, value) != want.set(field, value) {
				t.Fatalf("round %d, step %d: the field is new in one table only", round, step)
			}
			if want.isFlat() {
				want.unfold()
			}
			if got.isFlat() {
				flats++
			}
			if !bytes.Equal(observed(got, step), observed(want, step)) || !bytes.Equal(observed(frozen, step), before) {
				t.Fatalf("round %d, step %d: the tables differ, or a clone has changed", round, step)
			}
		}
		checkCodec(t, "table", got, encodeObject, codecFor(decodeTable).Decode)
	}
	if flats < 2000 {
		t.Errorf("the table was flat in only %d steps", flats)
	}
}

// Earlier versions kept the members of a sorted set in a fieldTable. Scripts in old logs have seen that table's scan
// order and cursors, so both must stay the same.
func TestZsetScansLikeTable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	seed := testSeed(r)
	z, table := newBigZset(seed), newFieldTable(seed)
	for step := range 30_000 {
		member := fmt.Append(nil, r.IntN(2000))
		if step/10_000 == 1 {
			z.delete(member)
			table.delete(member)
		} else {
			z.set(member, r.Float64())
			table.set(member, make([]byte, scoreBytes))
		}
		if step%3000 == 0 {
			z = loadBigZset(seed, (&Zset{z: z}).Range(0, z.len(), uncounted), uncounted)
		}
		var got, want []byte
		cursor, count := r.Uint64N(5<<30)*uint64(step%2), 1+r.IntN(30)
		next := z.index.Scan(cursor, count, func(member string, _ float64) { got = append(got, member...) })
		if next != table.scan(cursor, count, func(member, _ []byte) { want = append(want, member...) }) ||
			!bytes.Equal(got, want) || z.bytes != table.bytes {
			t.Fatalf("step %d: the scans of %d members from cursor %d differ, or the sizes do", step, count, cursor)
		}
	}
}
