package core_test

import (
	"bytes"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// refReply keeps references to the values that it receives, without copying them.
type refReply struct {
	engine.Reply
	values [][]byte
}

func (r *refReply) BulkRef(b []byte) { r.values = append(r.values, b) }

// A large value is stored and returned without a copy. The bytes that a reply refers to must never change, whatever
// later happens to the key.
func TestBigValuesAreNotCopied(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	val := bytes.Repeat([]byte("x"), 2<<20)
	index := uint64(0)
	apply := func(args ...string) {
		t.Helper()
		index++
		var b engine.BatchWriter
		words := make([][]byte, len(args))
		for i, a := range args {
			words[i] = []byte(a)
		}
		b.Command(0, words)
		if err := e.Apply(engine.Entry{Index: index, Data: b.Bytes(), Immutable: true}, quietSink{}); err != nil {
			t.Fatal(err)
		}
	}
	get := func(key string) []byte {
		r := &refReply{Reply: engine.Discard}
		e.View(0, engine.Lookup([]byte("get")), [][]byte{[]byte("GET"), []byte(key)}, 0, r, 0)
		if len(r.values) != 1 {
			t.Fatalf("%d values are lent", len(r.values))
		}
		return r.values[0]
	}
	var b engine.BatchWriter
	b.Grow(len(val) + 100)
	b.Command(0, [][]byte{[]byte("SET"), []byte("k"), val, []byte("EX"), []byte("99")})
	index++
	if err := e.Apply(engine.Entry{Index: index, Data: b.Bytes(), Immutable: true}, quietSink{}); err != nil {
		t.Fatal(err)
	}
	first := get("k")
	if &first[0] != &b.Bytes()[bytes.Index(b.Bytes(), val)] {
		t.Error("the value was copied")
	}
	for _, args := range [][]string{{"SETRANGE", "k", "5", "yyy"}, {"APPEND", "k", "z"}, {"RENAME", "k", "j"},
		{"SETBIT", "j", "1", "0"}, {"APPEND", "j", "z"}, {"SETRANGE", "j", "0", "a"}} {
		key := "k"
		if args[1] == "j" {
			key = "j"
		}
		before := get(key)
		kept := bytes.Clone(before)
		apply(args...)
		if !bytes.Equal(before, kept) {
			t.Errorf("%q changed what a reader was lent", args)
		}
	}
	if !bytes.Equal(first, val) {
		t.Error("the entry's data was changed")
	}
	before := get("j")
	kept := bytes.Clone(before)
	// The new value would fit in the old value's memory.
	apply("SET", "j", string(bytes.Repeat([]byte("n"), len(before))))
	if !bytes.Equal(before, kept) {
		t.Error("SET changed what a reader was lent")
	}
}
