package keyspace

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAppendUsesSpareCapacityOfSharedValue(t *testing.T) {
	for _, ownsRoom := range []bool{false, true} {
		s, key, buf := New([4]uint64{1}), []byte("k"), make([]byte, valueInlineMax+3)
		s.Set(key, buf[:len(buf)-2], SetOptions{Version: 1, Immutable: true, OwnsRoom: ownsRoom})
		for i, tail := range []string{"a", "b", "c"} {
			s.Append(key, []byte(tail), 0, uint64(2+i))
			r, _ := s.Get(key)
			if inPlace := &r.Value()[0] == &buf[0]; inPlace != (ownsRoom && tail != "c") {
				t.Errorf("owns the room: %v; after %q in place: %v", ownsRoom, tail, inPlace)
			}
		}
		if r, _ := s.Get(key); string(r.Value()[valueInlineMax:]) != "\x00abc" {
			t.Errorf("the value ends with %q", r.Value()[valueInlineMax:])
		}
	}
}

// Append can reuse the memory of the previous value. The bytes that a reply or a snapshot already refers to must never
// change.
func TestAppendDoesNotMutateReturnedValues(t *testing.T) {
	const kept = 4 // number of earlier values that stay referenced
	type state struct{ key, value []byte }
	type reader struct {
		got, want []byte
		snapshot  *Snapshot
	}
	rnd := rand.New(rand.NewPCG(3, 4))
	s, now := New([4]uint64{1}), state{key: []byte("a")}
	var readers []reader
	var savepoints []Savepoint
	var saved []state
	for version := uint64(1); version < 4000; version++ {
		r, _ := s.Get(now.key)
		switch op := rnd.IntN(20); {
		case op == 0 || version == 1:
			now.value = make([]byte, valueInlineMax+1)
			s.Set(now.key, make([]byte, len(now.value), len(now.value)+9),
				SetOptions{Version: version, Immutable: rnd.IntN(2) == 0, OwnsRoom: true})
		case op < 3:
			s.Share(r)
			readers = append(readers, reader{r.Value(), now.value, nil})
		case op == 3 && len(savepoints) == 0:
			readers = append(readers, reader{r.Value(), now.value, s.Snapshot()})
		case op < 6:
			to := []byte{now.key[0] ^ 1}
			s.Rename(now.key, to, version)
			now.key = to
		case op < 8 && len(savepoints) < 2:
			savepoints, saved = append(savepoints, s.Savepoint()), append(saved, now)
		case op < 11 && len(savepoints) > 0:
			last := len(savepoints) - 1
			if op < 10 {
				savepoints[last].Rollback(func([]byte) {})
				now = saved[last]
			}
			savepoints[last].Release()
			savepoints, saved = savepoints[:last], saved[:last]
		case op == 11:
			now.value = append(slices.Clone(now.value), 0)
			now.value[0]++
			value, _ := s.Extend(now.key, len(now.value), 0, version)
			value[0]++
		default:
			now.value = append(slices.Clip(now.value), byte(version))
			s.Append(now.key, []byte{byte(version)}, 0, version)
		}
		if r, _ := s.Get(now.key); !bytes.Equal(r.Value(), now.value) {
			t.Fatalf("version %d: the value is wrong", version)
		}
		if slices.ContainsFunc(readers, func(r reader) bool { return !bytes.Equal(r.got, r.want) }) {
			t.Fatalf("version %d: an earlier value has changed", version)
		}
		if len(readers) > kept {
			if readers[0].snapshot != nil {
				readers[0].snapshot.Release()
			}
			readers = readers[1:]
		}
	}
}
