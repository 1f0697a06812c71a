package core

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"
)

func snapshotBytes(t testing.TB, e *Engine) []byte {
	t.Helper()
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	n, err := s.WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		t.Fatalf("WriteTo = %d, %v; wrote %d", n, err, b.Len())
	}
	return b.Bytes()
}

func mustRestore(t testing.TB, data []byte) *Engine {
	t.Helper()
	e, err := Restore(Options{}, bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// smallState returns an engine with a small example of everything that a snapshot can contain.
func smallState(t testing.TB) *Engine {
	n := newNode(t)
	for _, line := range []string{
		"SET a 1", "SET b hello PX 5000", "APPEND a 2", "SETRANGE raw 3 x", "SET gone 1", "DEL gone",
		"INCRBYFLOAT f 2.5",
		"MSET k1 v1 k2 v2", "MOVE k1 3", "SWAPDB 3 4", "SET z 0",
	} {
		n.do(args(line))
		n.nowMs += 1500
	}
	return n.e
}

func TestSnapshotFindsEveryFlippedByte(t *testing.T) {
	data := snapshotBytes(t, smallState(t))
	for i := range data {
		for _, flip := range []byte{0x01, 0x80, 0xff} {
			bad := bytes.Clone(data)
			bad[i] ^= flip
			if _, err := Restore(Options{}, bytes.NewReader(bad)); !errors.Is(err, ErrSnapshot) {
				t.Fatalf("byte %d of %d ^ %#x: %v", i, len(data), flip, err)
			}
		}
		if _, err := Restore(Options{}, bytes.NewReader(data[:i])); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("cut at %d of %d: %v", i, len(data), err)
		}
	}
	if _, err := Restore(Options{}, bytes.NewReader(append(data, 0))); !errors.Is(err, ErrSnapshot) {
		t.Fatalf("a byte more: %v", err)
	}
}

// Another goroutine writes the snapshot while the engine applies further entries.
func TestSnapshotIsIsolatedFromLaterWrites(t *testing.T) {
	n := newNode(t)
	for i := range 2000 {
		n.batch.Command(0, args(fmt.Sprintf("SET key:%d %d", i, i)))
	}
	n.apply()
	want := snapshotBytes(t, n.e)
	s := n.e.Snapshot()
	written := make(chan []byte)
	go func() {
		var b bytes.Buffer
		_, err := s.WriteTo(&b)
		if err != nil {
			t.Error(err)
		}
		written <- b.Bytes()
	}()
	var got []byte
	for i := 0; got == nil; i++ {
		n.batch.Command(0, args(fmt.Sprintf("SET key:%d x", i%2000)))
		n.batch.Command(0, args(fmt.Sprintf("DEL key:%d", (i*7)%2000)))
		n.batch.Command(0, args(fmt.Sprintf("APPEND key:%d y", (i*3)%2000)))
		n.apply()
		n.e.Maintain(10)
		select {
		case got = <-written:
		default:
		}
	}
	s.Release()
	if !bytes.Equal(got, want) {
		t.Error("the snapshot shows changes made after it was taken")
	}
}

// MOVE puts a value into another database, where it can change while an open snapshot still refers to it in the old
// database.
func TestSnapshotIsIsolatedFromWritesToMovedKeys(t *testing.T) {
	n := newNode(t)
	for i := range 2000 {
		n.doInDB(0, fmt.Sprintf("HSET h field:%d v", i))
	}
	want := snapshotBytes(t, n.e)
	s := n.e.Snapshot()
	defer s.Release()
	n.wantInDB(0, "MOVE h 1", ":1")
	n.wantInDB(1, "HSET h field:1 changed", ":0")
	var got bytes.Buffer
	if _, err := s.WriteTo(&got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Error("the snapshot shows changes made after it was taken")
	}
}

var rewrite = flag.Bool("rewrite", false, "write the golden snapshot of the present format")

func TestSnapshotFormatMatchesGoldenFiles(t *testing.T) {
	const file = "testdata/snapshot/v1"
	if *rewrite {
		if err := os.WriteFile(file, snapshotBytes(t, smallState(t)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	golden, today := mustRestore(t, data), smallState(t)
	if got := snapshotBytes(t, golden); !bytes.Equal(got, data) {
		t.Error("the golden snapshot is read, but written anew it differs")
	}
	today.entry.level = golden.entry.level
	if !bytes.Equal(data, snapshotBytes(t, today)) {
		t.Error("the same commands give another snapshot than when the golden one was written")
	}
}

// FuzzRestore restores snapshots whose blocks have arbitrary contents but valid checksums, so that the decoder itself
// must reject bad data.
func FuzzRestore(f *testing.F) {
	s := smallState(f).Snapshot()
	header := s.appendHeader(nil)
	f.Add(header, []byte{0, 0, 0, 0}, []byte{})
	f.Add(header, []byte{1, 1, 0, 0}, []byte{0, 1, 5, 9, 1, 'a', 1, 'b'})
	f.Fuzz(func(t *testing.T, header, database, keys []byte) {
		var data bytes.Buffer
		b := newBlockWriter(&data)
		b.writeBlock(blockHeader, header, nil)
		b.writeBlock(blockDatabase, database, nil)
		b.writeBlock(blockKeys, keys, nil)
		b.writeBlock(blockEnd, []byte{3, 1}, nil)
		e, err := Restore(Options{}, &data)
		if err == nil {
			if _, err := e.Snapshot().WriteTo(io.Discard); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Another goroutine writes the snapshot while commands change large collections. The snapshot must contain the state
// from when it was taken.
func TestCollectionSnapshotIsConsistentDuringWrites(t *testing.T) {
	n := newNode(t)
	change := func(round int) {
		for i := range 400 {
			x := (i*31 + round*17) % 3000
			for _, f := range []string{"RPUSH l %d-%d", "HSET h f%d %d", "SADD s m%d-%d", "ZADD z %[2]d m%[1]d",
				"HSET small f%[1]d %[2]d", "SREM s m%d-%d"} {
				n.batch.Command(0, args(fmt.Sprintf(f, x%(1500), round)))
			}
			for _, line := range []string{"LPOP l", "LSET l 3 changed", "HDEL h f7", "ZPOPMIN z", "SPOP s",
				"LREM l 1 changed"} {
				n.batch.Command(0, args(line))
			}
			n.batch.Command(0, args(fmt.Sprintf("RPUSH l again%d", x)))
		}
		n.apply()
	}
	for round := range 4 {
		change(round)
	}
	bytesOf := func(s *Snapshot) []byte {
		var b bytes.Buffer
		if _, err := s.WriteTo(&b); err != nil {
			t.Error(err)
		}
		return b.Bytes()
	}
	for round := 4; round < 8; round++ {
		still := n.e.Snapshot()
		want := bytesOf(still)
		still.Release()
		snap := n.e.Snapshot()
		got := make(chan []byte)
		go func() { got <- bytesOf(snap) }()
		change(round)
		if b := <-got; !bytes.Equal(b, want) {
			t.Fatalf("round %d: the snapshot has %d other bytes, want %d", round, len(b), len(want))
		}
		snap.Release()
	}
}

func TestRestoreKeepsEverything(t *testing.T) {
	e := smallState(t)
	n := newNode(t)
	n.e = mustRestore(t, snapshotBytes(t, e))
	if n.e.Applied() != e.Applied() || n.e.ClockMs() != e.ClockMs() {
		t.Errorf("restored index %d and clock %d, want %d and %d", n.e.Applied(), n.e.ClockMs(), e.Applied(),
			e.ClockMs())
	}
	if got, want := n.e.MemoryUsed(), e.MemoryUsed(); got != want {
		t.Errorf("restored %d bytes, want %d", got, want)
	}
	n.want("GET a", "$2 12")
	n.want("GET raw", "$4 \x00\x00\x00x")
	n.want("OBJECT ENCODING raw", "$3 raw")
	n.want("OBJECT ENCODING f", "$6 embstr")
	if n.e.Unchanged([]Watch{{Key: []byte("gone"), Index: 4}}) {
		t.Error("the deletion of a key before the snapshot is forgotten")
	}
	if n.e.Unchanged([]Watch{{DB: 4, Key: []byte("x"), Index: 4}}) {
		t.Error("SWAPDB before the snapshot is forgotten")
	}
}
