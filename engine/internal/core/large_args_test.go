package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Depending on the node, a large value is copied, points into its log entry, or points into the client's request
// buffer. The state and the accounted memory must be equal in all three cases.
func TestSharedValuesGiveTheSameState(t *testing.T) {
	large := strings.Repeat("v", largeArgMin+1)
	commands := []string{"SET k V", "APPEND k x", "SET k V", "MSET a 1 b V", "HSET h a 1", "HEXPIRE h 99 FIELDS 1 a",
		"HSETEX h KEEPTTL FIELDS 1 a V", "HSET h b V", "HSET h b 1", "HSETNX h c V", "HSETEX h EX 9 FIELDS 1 c V",
		"RPUSH l V", "LPUSH l a V b V", "RPUSH short a b", "LINSERT short AFTER a V", "LSET l 2 V", "LSET l 1 x",
		"LMOVE l short RIGHT LEFT", "XADD s 1 f V", "XADD s 2 f V g V", "MSET c V d V", "APPEND c x",
		"HSET h d V e V"}
	for i := range 2 * 64 {
		commands = append(commands, fmt.Sprintf("HSET many %d %s", i, []string{"V", "1", "2", "3"}[i%4]))
	}
	var states [3]bytes.Buffer
	for i := range states {
		e := New(Options{HashSeed: [4]uint64{1, 2, 3, 4}})
		for n, command := range commands {
			var b BatchWriter
			args := bytes.Fields([]byte(strings.ReplaceAll(command, " V", " "+large)))
			for _, arg := range args {
				if i == 2 && len(arg) == len(large) {
					b.OfferOriginal(arg)
				}
			}
			b.Command(0, args)
			entry := Entry{Index: uint64(n + 1), Term: 1, UnixMs: 1000, Seed: 1, Data: b.Bytes(), Immutable: i == 1}
			entry.Originals = b.Originals()
			if err := e.Apply(entry, NoClients); err != nil {
				t.Fatal(err)
			}
		}
		fmt.Fprintln(&states[i], e.data.dbs[0].space.DataBytes())
		for _, key := range []string{"l", "short", "s"} {
			rec, _ := e.data.dbs[0].space.Get([]byte(key))
			states[i].Write(payloadForReplicas(rec))
		}
		snapshot := e.Snapshot()
		if _, err := snapshot.WriteTo(&states[i]); err != nil {
			t.Fatal(err)
		}
		snapshot.Release()
	}
	for _, shared := range states[1:] {
		if states[0].Len() < 40*len(large) || !bytes.Equal(states[0].Bytes(), shared.Bytes()) {
			t.Errorf("the states differ: %d bytes when copied, %d when shared", states[0].Len(), shared.Len())
		}
	}
}

// A string may grow into the rest of the buffer in which it arrived, but never over the bytes of its entry.
func TestAppendDoesNotOverwriteLogEntry(t *testing.T) {
	for _, options := range []string{"", "EX 99"} {
		const from, to = 100, 100 + largeArgMin
		e, buf := New(Options{HashSeed: [4]uint64{1, 2, 3, 4}}), bytes.Repeat([]byte("v"), to+100)
		var set, add BatchWriter
		args := append([][]byte{[]byte("SET"), []byte("k"), buf[from:to:to]}, bytes.Fields([]byte(options))...)
		inLog := set.Around(buf, from, to, 0, func() { set.Command(0, args) })
		before := bytes.Clone(inLog)
		add.Command(0, bytes.Fields([]byte("APPEND k tail")))
		for i, b := range []*BatchWriter{&set, &add} {
			entry := Entry{Index: uint64(i + 1), Term: 1, Data: b.Bytes(), Immutable: true, Originals: b.Originals()}
			if err := e.Apply(entry, NoClients); err != nil {
				t.Fatal(err)
			}
		}
		rec, _ := e.data.dbs[0].space.Get([]byte("k"))
		if string(rec.Value()) != strings.Repeat("v", largeArgMin)+"tail" || !bytes.Equal(inLog, before) {
			t.Errorf("%q: the value is wrong, or the entry has changed", options)
		}
		if inPlace := &rec.Value()[0] == &buf[from]; inPlace != (options == "") {
			t.Errorf("%q: appended in place: %v", options, inPlace)
		}
	}
}
