package core_test

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
)

// keysOf returns how many keys a database has for clients.
func keysOf(e *engine.Engine, db int) int {
	for _, s := range e.Stats().DBs {
		if s.DB == db {
			return s.Keys
		}
	}
	return 0
}

// A database that has left, and does not arrive, returns with all keys. Whatever comes late of the move has no effect.
// Group 0 may have forgotten that, and cancel it by a later number.
func TestCanceledMoveReturnsAllKeys(t *testing.T) {
	for later := range uint64(2) {
		m := newMove(t)
		m.until(func(engine.Following) bool { return !m.from.IsHere(m.db) })
		f, keys, number := m.to.Followed(), 0, m.number+later
		if e := m.apply(m.to, func(b *engine.BatchWriter) { b.CancelMove(number, m.db) }); e != "" ||
			m.to.Followed().Began != 0 {
			t.Fatalf("%v, %+v", e, m.to.Followed())
		}
		for range 2 {
			if e := m.apply(m.from, func(b *engine.BatchWriter) { b.Take(number, m.db) }); e != "" ||
				!m.from.IsHere(m.db) {
				t.Fatalf("the database does not return: %v", e)
			}
			keys = keysOf(m.from, m.db)
		}
		m.apply(m.to, func(b *engine.BatchWriter) { b.Arrive(f.Began, f.Offset, m.nowMs) })
		m.apply(m.from, func(b *engine.BatchWriter) { b.Leave(m.number, m.db) })
		m.apply(m.from, func(b *engine.BatchWriter) { b.Forget(m.number, m.db) })
		if got := keysOf(m.from, m.db); !m.from.IsHere(m.db) || m.to.IsHere(m.db) || got != keys || keys == 0 {
			t.Errorf("after late steps: here %v, there %v, with %d of %d keys", m.from.IsHere(m.db), m.to.IsHere(m.db),
				got, keys)
		}
		m.number = number + 1
		m.until(func(engine.Following) bool { return m.to.IsHere(m.db) })
		if got := keysOf(m.to, m.db); got != keys {
			t.Errorf("moved again, it has %d of %d keys", got, keys)
		}
	}
}

// A shard takes a database with what there is of it, but not if a later move has taken that elsewhere.
func TestShardAdoptsPartiallyMovedDatabase(t *testing.T) {
	m := newMove(t)
	m.until(func(f engine.Following) bool { return f.ID != "" })
	arrived, _, _ := m.to.Arriving()
	if e := m.apply(m.to, func(b *engine.BatchWriter) { b.Take(m.number, m.db) }); e != "" || !m.to.IsHere(m.db) ||
		m.to.Followed().Began != 0 {
		t.Fatalf("%v, %+v", e, m.to.Followed())
	}
	if got := keysOf(m.to, m.db); got != arrived.Keys || got == 0 {
		t.Errorf("it has %d of the %d keys that had arrived", got, arrived.Keys)
	}
	m.apply(m.to, func(b *engine.BatchWriter) { b.Leave(m.number+2, m.db) })
	if e := m.apply(m.to, func(b *engine.BatchWriter) { b.Take(m.number+1, m.db) }); e == "" || m.to.IsHere(m.db) {
		t.Errorf("it is taken back from a later move: %v", e)
	}
}

// The keys that the old shard keeps do not hold up FLUSHALL, and do not survive it. Snapshots have them.
func TestFlushallRemovesSpareCopyOfMovedDatabase(t *testing.T) {
	m := newMove(t)
	m.until(func(engine.Following) bool { return m.to.IsHere(m.db) })
	flush := func() engine.Error {
		return m.apply(m.from, func(b *engine.BatchWriter) { b.Command(0, [][]byte{[]byte("FLUSHALL")}) })
	}
	if e := flush(); e != engine.ErrElsewhere {
		t.Errorf("FLUSHALL while the database may be on its way: %v", e)
	}
	if e := m.apply(m.from, func(b *engine.BatchWriter) { b.Spare(m.number, m.db) }); e != "" || !m.from.IsSpare(m.db) {
		t.Fatal(e)
	}
	again, err := sessiontest.Reopen(m.from)
	if err != nil || !again.IsSpare(m.db) || again.IsHere(m.db) {
		t.Fatalf("restored: %v, spare %v, here %v", err, again.IsSpare(m.db), again.IsHere(m.db))
	}
	m.from = again
	if e := flush(); e != "" {
		t.Errorf("FLUSHALL: %v", e)
	}
	m.apply(m.from, func(b *engine.BatchWriter) { b.Take(m.number, m.db) })
	if got := keysOf(m.from, m.db); got != 0 || !m.from.IsHere(m.db) {
		t.Errorf("%d keys have survived FLUSHALL", got)
	}
}

// A shard that goes on with an old state lets go of what is elsewhere by now, and keeps the rest.
func TestStaleShardDisownsOnlyMovedDatabases(t *testing.T) {
	for _, cut := range []bool{false, true} {
		s := &shards{t: t, nowMs: 1_700_000_000_000}
		e := engine.New(engine.DefaultOptions())
		for db := range 3 {
			for _, key := range []string{"a", "b", "c"} {
				s.apply(e, func(b *engine.BatchWriter) {
					b.Command(db, [][]byte{[]byte("SET"), []byte(key), []byte("1")})
				})
			}
		}
		s.apply(e, func(b *engine.BatchWriter) {
			b.Command(0, [][]byte{[]byte("FOXTAIL"), []byte("CHANGES"), []byte("stream")})
		})
		part := engine.PartOf(engine.SlotOf([]byte("a")))
		gone := []int{1, part}
		e.Disown(cut, func(db int, last uint64) (uint64, bool) { return 7, db == gone[0] || db == gone[1] })
		if e.IsCut() != cut || e.Undivided() > 0 || e.IsHere(1) || !e.IsHere(2) || e.IsHere(part) == cut ||
			e.LastMove(1) != 7 || e.LastMove(2) != 0 {
			t.Errorf("cut %v: here %v, %v, %v", cut, e.IsHere(1), e.IsHere(2), e.IsHere(part))
		}
		left, keys := 0, 0
		for range e.Left {
			left++
		}
		for _, db := range e.Stats().DBs {
			keys += db.Keys
		}
		if wantLeft, wantKeys := 1,
			6; cut && (left != wantLeft+1 || keys != wantKeys-1) || !cut && (left != wantLeft || keys != wantKeys) {
			t.Errorf("cut %v: %+v, and %d have left", cut, e.Stats().DBs, left)
		}
		if again, err := sessiontest.Reopen(e); err != nil || again.IsHere(1) {
			t.Errorf("restored: %v", err)
		}
	}
}
