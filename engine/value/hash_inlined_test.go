package value

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// hashKey is a keyspace with one hash, which is edited as commands edit it.
type hashKey struct {
	space *keyspace.Space
	key   []byte
}

func (k hashKey) record() keyspace.Record {
	rec, _ := k.space.Get(k.key)
	return rec
}

func (k hashKey) edit(w *Workspace, change func(h *Hash)) {
	rec, found := k.space.Get(k.key)
	obj, _ := k.space.Mutate(k.key, 1)
	h := w.Hash(rec, found, obj)
	change(&h)
	s := h.Stored()
	o := keyspace.SetOptions{Type: uint8(s.Type), Encoding: s.Encoding, KeepDeadline: true}
	if s.Object != nil {
		k.space.SetObject(k.key, s.Object, o)
	} else if s.Blob != nil {
		k.space.Set(k.key, s.Blob, o)
	}
}

func (k hashKey) encoded() []byte {
	if rec := k.record(); rec.Object() != nil {
		return encodeObject(nil, rec.Object())
	}
	return EncodeInlined(nil, k.record().Value())
}

// observed returns everything about the hash that is visible through replies, snapshots or memory accounting.
func (k hashKey) observed(seed uint64, field []byte) []byte {
	r, rec := rand.New(rand.NewPCG(seed, 1)), k.record()
	h := ReadHash(rec, true)
	objectBytes, isObject := rec.ObjectBytes()
	b := fmt.Append(AppendRDBValue(k.encoded(), rec), EncodingOf(rec), Len(rec), objectBytes, isObject, rec.Size(),
		k.space.DataBytes(), k.space.Footprint(), h.Deadline(field))
	note := func(field, value Element) { b = value.Append(field.Append(b)) }
	visit := func(field, value Element) bool {
		note(field, value)
		return true
	}
	h.Each(visit)
	for _, cursor := range []uint64{0, r.Uint64N(1 << 32), 1 << 32} {
		next := h.Scan(cursor, 1+r.IntN(9), visit)
		b = fmt.Append(b, next)
	}
	if h.Len() > 0 {
		h.Random(r, note)
		h.RandomSome(r, 1, note)
		h.RandomSome(r, 1+r.IntN(h.Len()), note)
	}
	text, found := new(FieldReader).Get(&h, field)
	return fmt.Append(append(b, text...), found, r.Uint64())
}

func TestInlinedHashEqualsTable(t *testing.T) {
	// With all limits at zero, no hash is a listpack.
	r, w := rand.New(rand.NewPCG(1, 2)), &Workspace{Config: &Config{}}
	lengths := []int{0, 1, 5, 5, 20, 126, 127, 128, entryInlineMax + 1, flatBytesMax}
	changes := map[[2]bool]int{} // number of steps, by whether the hash was inlined before and after
	for round := range tier.Sample(60, 200) {
		key := bytes.Repeat([]byte{'k'}, []int{1, 300, 5000}[round%3])
		got, want := hashKey{keyspace.New([4]uint64{}), key}, hashKey{keyspace.New([4]uint64{}), key}
		w.Config = &Config{Seed: *testSeed(r)}
		table := newFieldTable(&w.Config.Seed)
		got.edit(w, (*Hash).StartAsTable)
		if round%2 == 0 { // Simulate a move of the key to an engine with another hash seed.
			w.Config = &Config{Seed: *testSeed(r)}
		}
		var field []byte
		for step := range uint64(30) {
			wasInlined := isInlined(got.record().Encoding())
			got.edit(w, func(h *Hash) {
				for range 1 + r.IntN(3) {
					field = bytes.Repeat([]byte{byte(r.IntN(1 + round%4))}, lengths[r.IntN(8)])
					value := bytes.Repeat([]byte{byte(step)}, lengths[r.IntN(len(lengths)-round%5)])
					if int(step) > round%20 && r.IntN(3) > 0 {
						if h.Delete(field) != table.delete(field) {
							t.Fatalf("round %d, step %d: the field was in one table only", round, step)
						}
					} else if h.Set(field, value) != table.set(field, value) {
						t.Fatalf("round %d, step %d: the field is new in one table only", round, step)
					}
				}
			})
			changes[[2]bool{wasInlined, isInlined(got.record().Encoding())}]++
			want.space.SetObject(key, table.clone(), keyspace.SetOptions{Type: uint8(TypeHash)})
			if !bytes.Equal(got.observed(step, field), want.observed(step, field)) {
				t.Fatalf("round %d, step %d: the hashes differ", round, step)
			}
			inlined, ok := checkDecodeInlined(t, got.encoded())
			if ok != (table.fitsFlat() && table.bytes <= inlinedBytesMax && table.len() > 0) {
				t.Fatalf("round %d, step %d: a snapshot of %d fields is inlined: %v", round, step, table.len(), ok)
			}
			if ok && r.IntN(4) == 0 { // Simulate a restart from a snapshot.
				got.space.Set(key, inlined, keyspace.SetOptions{Type: uint8(TypeHash), Encoding: keyspace.Inlined})
			}
		}
		for _, k := range []hashKey{got, want} {
			k.edit(w, func(h *Hash) { h.SetUntil(field, field, 1<<41) })
		}
		if !bytes.Equal(got.observed(0, field), want.observed(0, field)) {
			t.Fatalf("round %d: the hashes differ after a field got a deadline", round)
		}
	}
	if min(changes[[2]bool{true, true}], changes[[2]bool{true, false}], changes[[2]bool{false, false}]) < 20 {
		t.Errorf("too few steps of some kind: %v", changes)
	}
}

// checkDecodeInlined calls DecodeInlined. If that accepts the bytes, the general decoder must give the same hash.
func checkDecodeInlined(t *testing.T, encoded []byte) ([]byte, bool) {
	t.Helper()
	inlined, ok := DecodeInlined(nil, TypeHash, encoded)
	if !ok {
		return nil, false
	}
	obj, err := codecs[TypeHash].Decode(encoded)
	if err != nil {
		t.Fatalf("%x is inlined, but is not a hash: %v", encoded, err)
	}
	if want := new(Workspace).inline(obj.(*fieldTable)); !bytes.Equal(inlined, want) {
		t.Fatalf("%x is inlined as %x, want %x", encoded, inlined, want)
	}
	return inlined, true
}

func TestDecodeInlinedRefusesMalformedHashes(t *testing.T) {
	table := newFieldTable(testSeed(rand.New(rand.NewPCG(1, 2))))
	for i := range flatEntriesMax {
		table.set(fmt.Append(nil, "f", i), []byte("value"))
	}
	good := encodeObject(nil, table)
	if _, ok := checkDecodeInlined(t, good); !ok {
		t.Fatal("the hash is not inlined")
	}
	if _, ok := DecodeInlined(nil, TypeSet, good); ok {
		t.Error("a set is inlined")
	}
	if _, ok := checkDecodeInlined(t, append(bytes.Clone(good), 0)); ok {
		t.Error("a hash with a trailing byte is inlined")
	}
	for i := range good {
		if _, ok := checkDecodeInlined(t, good[:i]); ok {
			t.Errorf("the first %d bytes are inlined", i)
		}
		for bit := range 8 {
			changed := bytes.Clone(good)
			changed[i] ^= 1 << bit
			checkDecodeInlined(t, changed)
		}
	}
}
