package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
)

// savingSink lets a test act before each operation of an entry, and after the last.
type savingSink struct {
	oneReply
	before func(op int)
}

func (s savingSink) Reply(op int) Reply { s.before(op); return s.reply }
func (s savingSink) Done()              { s.before(-1) }

// applyWith applies the batch at a level, and calls before with each operation's number, and with -1 at the end.
func (n *node) applyWith(level int, before func(op int)) {
	n.t.Helper()
	data := bytes.Clone(n.batch.Bytes())
	data[0] = byte(level)
	entry := Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Seed: n.e.Applied() + 1, Data: data}
	if err := n.e.Apply(entry, savingSink{oneReply{Discard}, before}); err != nil {
		n.t.Fatal(err)
	}
	n.batch.Reset()
}

// undoableChange returns a command of any kind that a MULTI block can have.
func undoableChange(r *rand.Rand, all []*Command) [][]byte {
	library := fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%[1]d', function() return %d end)", r.IntN(3),
		r.IntN(9))
	script := fmt.Sprint("return ", r.IntN(9))
	switch r.IntN(16) {
	case 0:
		return [][]byte{[]byte("FUNCTION"), []byte("LOAD"), []byte("REPLACE"), []byte(library)}
	case 1:
		return [][][]byte{{[]byte("EVAL"), []byte(script), []byte("0")},
			{[]byte("SCRIPT"), []byte("LOAD"), []byte(script)}}[r.IntN(5)/4]
	case 2:
		return args([]string{"FOXTAIL CHANGES log MAXLEN 20", "BLESS SET k1 NO-EVICT", "LOCK k4 300", "SWAPDB 1 5",
			"SCRIPT FLUSH"}[r.IntN(5)])
	case 3, 4, 5, 6:
		return args(indexedChange(r))
	case 7, 8, 9, 10, 11:
		return sizedChange(r, testStartMs)
	}
	for {
		if c := all[r.IntN(len(all))]; c.Flags&Write != 0 && !c.Has(AllDBs) && c.Name != "once" || r.IntN(200) == 0 &&
			c.Name == "flushall" {
			return randomArgs(r, c)
		}
	}
}

// A restored savepoint has the bytes of the snapshot that was taken with it, and older snapshots do not change.
func TestRestoreReturnsToTheSavepoint(t *testing.T) {
	t.Parallel()
	r, all := testRand(t), Commands()
	for level := 2; level <= Level; level++ {
		n := newNode(t)
		for range repeats(4, 500) {
			older, want := n.e.Snapshot(), snapshotBytes(t, n.e)
			for range 10 {
				for range 1 + r.IntN(12) {
					n.batch.Exec(0, nil, []Queued{{r.IntN(3), undoableChange(r, all)}, {0, undoableChange(r, all)}})
				}
				n.nowMs += int64(r.IntN(100))
				n.applyWith(level, savingAndRestoring(t, r, n.e))
				for n.e.Maintain(16) {
				}
				mustBeIndexed(t, n.e)
			}
			var got bytes.Buffer
			if _, err := older.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
				t.Fatalf("level %d: a snapshot has changed before entry %d: %v", level, n.e.Applied(), err)
			}
			older.Release()
			if err := n.e.Links.Check(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// savingAndRestoring returns a function for applyWith that takes, restores and releases nested savepoints at random.
func savingAndRestoring(t *testing.T, r *rand.Rand, e *Engine) func(op int) {
	type saved struct {
		*savepoint
		state []byte
		bytes int
	}
	var points []saved
	state := func() []byte { // without the number of the entry, which has changed when Done is called
		defer func(applied uint64) { e.entry.applied = applied }(e.entry.applied)
		e.entry.applied = 0
		return snapshotBytes(t, e)
	}
	return func(op int) {
		for len(points) > 0 && (op < 0 || r.IntN(4) == 0) {
			p := points[len(points)-1]
			points = points[:len(points)-1]
			if r.IntN(2) == 0 {
				e.restore(p.savepoint)
				if !bytes.Equal(state(), p.state) || e.Stats().DataBytes != p.bytes {
					t.Fatalf("entry %d: the state differs from that of the savepoint", e.Begun())
				}
			}
			p.release()
		}
		if op >= 0 && r.IntN(3) == 0 {
			points = append(points, saved{state: state(), bytes: e.Stats().DataBytes, savepoint: e.save()})
		}
	}
}

func TestUndoingAScriptCopiesNoData(t *testing.T) {
	n := newSearchNode(t)
	n.run("FT.CREATE h " + hashSchema)
	n.fillHashes(5000)
	n.e.OnLong(1000, func(LongScript, bool) Verdict { return Kill })
	for n.e.Maintain(16) {
	}
	index := n.e.indexes.of(0).get("h")
	script := asScript("while true do end", "HSET d:00001 t other", "DEL d:00002", "FT.DROPINDEX h", "HSET d:new t t1",
		"FLUSHALL")
	n.do(script) // compiles it
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	n.do(script)
	runtime.ReadMemStats(&after)
	if allocated, data := int(after.TotalAlloc-before.TotalAlloc), n.e.Stats().DataBytes; allocated > data/2 {
		t.Errorf("undoing has allocated %d bytes, with %d bytes of data", allocated, data)
	}
	if n.e.indexes.of(0).get("h") != index || !n.e.indexes.isComplete(index) {
		t.Error("the index was not kept")
	}
	mustBeIndexed(t, n.e)
	n.want("FT.SEARCH h @t:{t1} LIMIT 0 0", "*1 :500")
}

func BenchmarkSavepoint(b *testing.B) {
	n := newSearchNode(b)
	n.fillHashes(1000)
	b.ReportAllocs()
	for b.Loop() {
		n.e.save().release()
	}
}
