package core_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/search"
)

// detachedData counts the data in the detached copy of a shard.
type detachedData struct{ keys, indexes, changeStreams int }

// countDetachedData counts the data that a cluster would have if it were restored from a backup of the shard e alone.
func (m *move) countDetachedData(e *engine.Engine) (has detachedData) {
	m.t.Helper()
	e, err := sessiontest.Reopen(e)
	if err != nil {
		m.t.Fatal(err)
	}
	e.Detach()

	db := m.db
	if db >= engine.PartsFrom {
		db = 0
	}
	has.keys = keyCount(e, db)

	frozen := e.Snapshot()
	frozen.EachIndex(func(int, *search.Definition, []string) { has.indexes++ })
	frozen.Release()

	// To detect a change stream, write a key: an active change stream then creates its own key.
	m.apply(e, func(b *engine.BatchWriter) { b.Command(db, bytes.Fields([]byte("SET watched 1"))) })
	frozen = e.Snapshot()
	defer frozen.Release()
	frozen.EachKey(func(_ int, rec keyspace.Record) bool {
		if string(rec.Key()) == "changes" {
			has.changeStreams++
		}
		return true
	})
	return has
}

// At each step of a move, a backup of the owning shard has all the data, and a backup of the other shard has none. The
// source shard reports a handover from when it gives up the data until it knows that the data has arrived.
func TestDetachedShardHasExactlyTheDataThatItOwns(t *testing.T) {
	part := engine.PartOf(engine.SlotOf([]byte("k")))
	for _, number := range []int{0, 3, part} {
		m := newMove(t)
		m.write("FLUSHALL")
		m.db = number
		if number == part {
			m.db = 0
		}
		for i := range 50 {
			m.write(fmt.Sprintf("HSET {k}%d f v", i))
		}
		m.write("FT.CREATE idx SCHEMA f TAG")
		if number == part {
			m.apply(m.from, func(b *engine.BatchWriter) { b.Cut(); b.Divide(100) })
		} else {
			m.write("FOXTAIL CHANGES changes MATCH watched MAXLEN 10")
		}
		m.db = number

		all, none := m.countDetachedData(m.from), detachedData{}
		if all.keys < 50 || all.indexes != 1 || (all.changeStreams == 1) == (number == part) {
			t.Fatalf("keyspace %d has %+v before the move", number, all)
		}
		remains := none
		if number == part {
			remains.indexes = 1 // The shard's other slot ranges still need the index.
		}

		leftAt := uint64(0)
		check := func(wantsHandover bool) {
			t.Helper()
			wantFrom, wantTo := remains, none
			if m.from.IsHere(number) {
				wantFrom = all
			}
			if m.to.IsHere(number) {
				wantTo = all
			}
			if from, to := m.countDetachedData(m.from), m.countDetachedData(m.to); from != wantFrom || to != wantTo {
				t.Fatalf("keyspace %d: the shards have %+v and %+v, want %+v and %+v",
					number, from, to, wantFrom, wantTo)
			}

			db, at, ok := m.from.Handover()
			if ok != wantsHandover || ok && (db != number || at != leftAt) {
				t.Fatalf("keyspace %d left at entry %d, and Handover returns %d, %d, %v", number, leftAt, db, at, ok)
			}
			if _, _, ok := m.to.Handover(); ok {
				t.Fatalf("keyspace %d: the destination reports a handover", number)
			}
		}

		for !m.to.IsHere(number) {
			m.step(false)
			if leftAt == 0 && !m.from.IsHere(number) {
				leftAt = m.index
			}
			check(leftAt != 0)
		}
		m.apply(m.from, func(b *engine.BatchWriter) { b.Spare(m.number, number) })
		check(false)
		m.step(false)
		check(false)
	}
}
