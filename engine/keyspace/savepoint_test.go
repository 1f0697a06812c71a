package keyspace

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

type modelSavepoint struct {
	p    Savepoint
	m    map[string]modelEntry
	gone map[string]uint64
	dels []byte
}

// rollback rolls back to a savepoint, and checks that each key that differs was reported.
func (m *model) rollback(p modelSavepoint) {
	reported := map[string]bool{}
	p.p.Rollback(func(key []byte) { reported[string(key)] = true })
	for _, keys := range []map[string]modelEntry{m.m, p.m} {
		for k := range keys {
			now, isThere := m.m[k]
			then, wasThere := p.m[k]
			if (isThere != wasThere || now.version != then.version) && !reported[k] {
				m.t.Fatalf("the rollback has not reported %.40q", k)
			}
		}
	}
	m.m, m.gone, m.scan = maps.Clone(p.m), maps.Clone(p.gone), nil
	if !bytes.Equal(m.s.AppendDeletions(nil), p.dels) {
		m.t.Fatal("the table of deletions differs after a rollback")
	}
	m.checkAll()
}

func TestSavepointsMatchModel(t *testing.T) {
	steps, seed := 1200, time.Now().UnixNano()
	if testmain.IsLong() {
		steps = 60000
	}
	for _, name := range []string{"tiny", "short", "long"} {
		t.Run(name, func(t *testing.T) {
			t.Logf("seed %d", seed)
			m := newModel(t, seed, keyShapes[name])
			var points []modelSavepoint
			for range steps {
				m.step()
				switch op, i := m.rnd.Intn(60), m.rnd.Intn(max(len(points), 1)); {
				case op < 2 && len(points) < 4:
					saved := modelSavepoint{m.s.Savepoint(), maps.Clone(m.m), maps.Clone(m.gone),
						m.s.AppendDeletions(nil)}
					points = append(points, saved)
				case op == 2 && len(points) > 0:
					m.rollback(points[i])
					points = points[:i+1]
				case op == 3 && len(points) > 0:
					points[i].p.Release()
					points[i].p.Release()
					points = points[:i]
				}
			}
			m.checkAll()
		})
	}
}

func fillNumbered(s *Space, n int, value string, version uint64) {
	for i := range n {
		s.Set(fmt.Appendf(nil, "key:%d", i), []byte(value), SetOptions{Version: version})
	}
}

func countValues(s *Space, value string) (n int) {
	s.Range(nil, nil, false, func(r Record) bool {
		if string(r.Value()) == value {
			n++
		}
		return true
	})
	return n
}

// Release does not merge or free a savepoint with more than releaseMax changes at once. Its changes must still be
// rolled back by an outer savepoint, or be freed later.
func TestLargeSavepointIsReleasedLazily(t *testing.T) {
	const n = releaseMax + 100
	s := New(testSeed)
	fillNumbered(s, n, "first", 1)
	outer := s.Savepoint()
	s.Bless([]byte("key:1"), true, 2)
	inner := s.Savepoint()
	fillNumbered(s, n+5, "second", 2)
	inner.Release()
	fillNumbered(s, n+9, "third", 2)
	outer.Rollback(func([]byte) {})
	if got := countValues(s, "first"); got != n || s.Len() != n || s.Blessed() != 0 {
		t.Fatalf("%d of %d keys have the first value, and %d are blessed", got, s.Len(), s.Blessed())
	}
	fillNumbered(s, n, "fourth", 2)
	outer.Release()
	for s.Maintain(1000) {
	}
	check(t, s)
	if countValues(s, "fourth") != n || s.Memory().Limbo != 0 {
		t.Fatalf("%d keys have the last value, and %d old records are kept", countValues(s, "fourth"), s.Memory().Limbo)
	}
}

func TestSavepointKeepsOneRecordForEachChangedKey(t *testing.T) {
	s := New(testSeed)
	fillNumbered(s, 1000, "first", 1)
	p := s.Savepoint()
	for i := range 500 {
		inner := s.Savepoint()
		fillNumbered(s, 3, string(make([]byte, i)), 1)
		inner.Release()
	}
	if kept := s.Memory().Limbo; kept != 3 {
		t.Errorf("%d records are kept for 3 changed keys", kept)
	}
	var keys []string
	p.Rollback(func(key []byte) { keys = append(keys, string(key)) })
	slices.Sort(keys)
	if !slices.Equal(keys, []string{"key:0", "key:1", "key:2"}) {
		t.Errorf("the rollback has restored %q", keys)
	}
	p.Release()
	key := []byte("key:7")
	allocs := testing.AllocsPerRun(100, func() {
		p := s.Savepoint()
		s.Set(key, key, SetOptions{Version: 2})
		p.Release()
	})
	if allocs != 0 {
		t.Errorf("a savepoint around one Set allocates %v times", allocs)
	}
}
