package keyspace

import (
	"bytes"
	"runtime"
	"testing"
)

func TestDrainVisitsOnlyLiveKeys(t *testing.T) {
	const n = 3000
	for _, keepsSnapshot := range []bool{false, true} {
		s := New(testSeed)
		for i := range uint64(n) {
			s.Set(numbered(nil, i), make([]byte, i%2*(valueInlineMax+1)), SetOptions{Version: 1})
		}
		sn := s.Snapshot()
		want := map[string][]byte{}
		for i := range uint64(n) {
			key := numbered(nil, i)
			if i%3 == 0 {
				s.Delete(key, 2)
				continue
			}
			want[string(key)] = bytes.Repeat(key, int(i%500))
			s.Set(key, want[string(key)], SetOptions{Version: 2})
		}
		if !keepsSnapshot {
			sn.Release()
		}

		s.Drain(func(r Record) {
			if value, isLive := want[string(r.Key())]; !isLive || !bytes.Equal(r.Value(), value) {
				t.Fatalf("key %q is deleted, outdated or visited twice", r.Key())
			}
			delete(want, string(r.Key()))
		})

		if len(want) > 0 {
			t.Errorf("%d keys were not visited", len(want))
		}
		if keepsSnapshot {
			if _, got := checksum(sn); got != n {
				t.Errorf("the snapshot has %d keys, want %d", got, n)
			}
			sn.Release()
		}
	}
}

func TestDrainReleasesMemoryAsItProceeds(t *testing.T) {
	const total = 16 << 20
	live := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for _, size := range []int{500, 2 * valueInlineMax} {
		s := New(testSeed)
		value := make([]byte, size)
		for i := range uint64(total / size) {
			s.Set(numbered(nil, mix(i^testSeed[0], testSeed[1])>>28), value, SetOptions{Version: 1})
		}

		before := live()
		visited, released := 0, 0
		s.Drain(func(Record) {
			visited++
			if visited == total/size/2 {
				released = before - live()
			}
		})

		if released < total*4/10 {
			t.Errorf("values of %d bytes: half of the keys have released %d of %d bytes", size, released, total)
		}
	}
}
