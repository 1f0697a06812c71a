package core

import (
	"bytes"
	"errors"
	"runtime"
	"strconv"
	"testing"
	"weak"
)

// The engine decodes and prefetches commands in groups. Each command must still run in order and as its own user,
// whichever other operations lie between the commands.
func TestPrefetchPreservesCommandOrderAndUser(t *testing.T) {
	var b BatchWriter
	for i := range 3*PrefetchMax + 5 {
		switch {
		case i%11 == 10:
			b.Exec(0, nil, []Queued{{0, args("INCR n")}})
			continue
		case i%7 == 6:
			b.AsUser("nobody")
		case i%5 == 4:
			b.Command(1, args("INCR n"))
			continue
		}
		b.Command(0, args("APPEND s "+strconv.Itoa(i%10)))
	}
	whole := New(Options{})
	if err := whole.Apply(Entry{Index: 1, Data: b.Bytes()}, oneReply{Discard}); err != nil {
		t.Fatal(err)
	}
	want := ""
	for i := range 3*PrefetchMax + 5 {
		if i%11 != 10 && (i%7 == 6 || i%5 != 4) {
			want += strconv.Itoa(i % 10)
		}
	}
	if got, _ := whole.data.dbs[0].space.Get([]byte("s")); string(got.Value()) != want {
		t.Errorf("s is %q, want %q", got.Value(), want)
	}
	if whole.entry.user != "" {
		t.Errorf("the last command ran for %q", whole.entry.user)
	}
	if whole.prefetched.hasCommands() {
		t.Error("a command has not run")
	}
}

// The engine decodes commands ahead of running them. If one cannot be decoded, the earlier commands must still run.
func TestCommandsBeforeUndecodableCommandAreApplied(t *testing.T) {
	var b BatchWriter
	for range 5 {
		b.Command(0, args("APPEND s x"))
	}
	e := New(Options{})
	if err := e.Apply(Entry{Index: 1, Data: b.Bytes()[:b.Size()-1]}, oneReply{Discard}); !errors.Is(err, ErrBatch) {
		t.Fatalf("%v", err)
	}
	if got, _ := e.data.dbs[0].space.Get([]byte("s")); string(got.Value()) != "xxxx" || e.prefetched.hasCommands() {
		t.Errorf("s is %q, want xxxx; waiting: %v", got.Value(), e.prefetched.hasCommands())
	}
}

// The prefetcher must not keep a database's memory alive after FLUSHALL, even if no further command follows.
func TestFlushedDatabaseIsFreed(t *testing.T) {
	n := newNode(t)
	for i := range 20 {
		n.batch.Command(0, args("SET k"+strconv.Itoa(i)+" v"))
	}
	n.apply()
	old := weak.Make(n.e.data.dbs[0].space)
	n.do(args("FLUSHALL"))
	runtime.GC()
	if old.Value() != nil {
		t.Error("something still refers to it")
	}
	runtime.KeepAlive(n)
}

func TestPrefetchSpansScriptsTransactionsAndCommands(t *testing.T) {
	var b BatchWriter
	b.EndsSoon()
	b.Command(0, args("EVALSHA sha 1 a"))
	b.Exec(0, []Watch{{Key: []byte("b")}}, []Queued{{0, args("INCR c")}})
	b.AsUser("somebody")
	b.Command(0, args("fcall name 1 d"))
	b.Command(0, args("SET e 1 NX"))
	end := b.Size()
	b.Command(1, args("SET elsewhere 1"))
	p := &New(Options{}).prefetched
	r := batchReader{data: b.Bytes(), pos: 1}
	for p.noteOperation(&r, 0) {
	}
	if got := bytes.Join(p.keys, nil); string(got) != "abcde" {
		t.Errorf("the prefetched keys are %q, want a to e", p.keys)
	}
	// Prefetching must not advance the reader, even if the entry is truncated.
	for size := 1; size <= b.Size(); size++ {
		r = batchReader{data: b.Bytes()[:size], pos: 1}
		p.loadAhead(&r, 1, 0)
		if r.pos != 1 || r.err != nil || (r.prefetchedTo == end) != (size >= end) {
			t.Fatalf("with %d bytes: position %d, error %v, prefetched to %d", size, r.pos, r.err, r.prefetchedTo)
		}
	}
}
