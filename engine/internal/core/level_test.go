package core

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// An older version of the program stops at what it does not know, in the log and in snapshots, and says why.
func TestOlderVersionStopsAtUnknownFeatureLevel(t *testing.T) {
	var b BatchWriter
	b.Command(0, args("SET a 1"))
	b.SetLevel(3)
	entry := Entry{Index: 1, Data: b.Bytes()}
	const reason = "its level is 3, and this version of the program knows 2: install the newer one again"
	if err := New(Options{Level: 2}).Apply(entry, oneReply{Discard}); !errors.Is(err, ErrBatch) ||
		!strings.Contains(err.Error(), reason) {
		t.Errorf("the entry: %v", err)
	}
	newer := New(Options{Level: 3})
	if err := newer.Apply(entry, oneReply{Discard}); err != nil {
		t.Fatal(err)
	}
	data := snapshotBytes(t, newer)
	if _, err := Restore(Options{Level: 2}, bytes.NewReader(data)); !errors.Is(err, ErrSnapshot) ||
		!strings.Contains(err.Error(), reason) {
		t.Errorf("the snapshot: %v", err)
	}
	if again, err := Restore(Options{Level: 3}, bytes.NewReader(data)); err != nil || again.entry.level != 3 {
		t.Errorf("the snapshot, with the newer version: %v", err)
	}
}

// A command waits until all nodes know it, also in transactions and scripts. So do other results.
func TestNewCommandRequiresItsFeatureLevel(t *testing.T) {
	n := newNode(t)
	apply := func(level int, data []byte) string {
		n.reply.out = nil
		data[0] = byte(level)
		if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Data: data}, oneReply{&n.reply}); err != nil {
			t.Fatal(err)
		}
		return string(n.reply.out)
	}
	del := args("DELIFEQ k v")
	number := [][]byte{[]byte("EVAL"), []byte("return redis.call('ECHO', 0.1)"), []byte("0")}
	script := [][]byte{[]byte("EVAL"), []byte("return redis.call('DELIFEQ', KEYS[1], 'v')"), []byte("1"), []byte("k")}
	for _, test := range []struct {
		level int
		args  [][]byte
		want  string
	}{
		{1, del, "-ERR unknown command 'DELIFEQ', with args beginning with: 'k' 'v' \r\n"},
		{1, script, "-ERR Unknown Redis command called from script"},
		{1, number, "$19\r\n0.10000000000000001"},
		{2, del, ":0\r\n"},
		{2, number, "$3\r\n0.1"},
		{1, script, ":0\r\n"}, // its proposer did not know yet that the level has risen
	} {
		var single, multi BatchWriter
		single.Command(0, test.args)
		multi.Exec(0, nil, []Queued{{Args: test.args}})
		if got := apply(test.level, single.Bytes()); !strings.HasPrefix(got, test.want) {
			t.Errorf("level %d: %s: %q, want %q", test.level, test.args[0], got, test.want)
		}
		if got := apply(test.level, multi.Bytes()); !strings.HasPrefix(got, "*1\r\n"+test.want) {
			t.Errorf("level %d: %s in MULTI: %q, want %q", test.level, test.args[0], got, test.want)
		}
	}
}
