package core

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/value"
)

// largeKeyBytes returns the approximate size of each key in keysOfEachType.
func largeKeyBytes() int {
	if testmain.IsLong() {
		return 96 << 20
	}
	return 3 << 20
}

// incompressibleText returns a text that LZF cannot shorten much.
func incompressibleText(seed, n int) string {
	b, x := make([]byte, n), uint64(seed)*2+1
	for i := range b {
		x = x*6364136223846793005 + 1442695040888963407
		b[i] = 'a' + byte(x>>60)
	}
	return string(b)
}

// largeKey describes the commands that build a large key named k. In repeatedCommand, # stands for a number and PAD for
// filler bytes. In setupCommand, ALL stands for a string of the key's full size.
type largeKey struct {
	name                          string
	setupCommand, repeatedCommand []string
}

var keysOfEachType = []largeKey{
	{name: "string", setupCommand: []string{"SET k ALL"}},
	{name: "hash", repeatedCommand: []string{"HSET k f# PAD"}},
	{name: "hash with deadlines", repeatedCommand: []string{"HSETEX k EX 1000# FIELDS 1 f# PAD"}},
	{name: "hash with one value", setupCommand: []string{"HSET k a b f ALL"}},
	{name: "list", repeatedCommand: []string{"RPUSH k PAD"}},
	{name: "list with one element", setupCommand: []string{"RPUSH k a ALL b"}},
	{name: "set", repeatedCommand: []string{"SADD k PAD"}},
	{name: "set with one member", setupCommand: []string{"SADD k a ALL"}},
	{name: "sorted set", repeatedCommand: []string{"ZADD k # PAD"}},
	{name: "stream", setupCommand: []string{"XGROUP CREATE k g 0 MKSTREAM"},
		repeatedCommand: []string{"XADD k IDMP p# i# * f PAD", "XREADGROUP GROUP g c# STREAMS k >"}},
	{name: "stream with one entry", setupCommand: []string{"XADD k 1-1 f ALL"}},
	{name: "JSON array", setupCommand: []string{`JSON.SET k $ {"a":[]}`},
		repeatedCommand: []string{`JSON.ARRAPPEND k $.a [#,"PAD\n"]`}},
	{name: "JSON object", setupCommand: []string{`JSON.SET k $ {}`},
		repeatedCommand: []string{`JSON.SET k $.m# "PAD"`}},
	{name: "JSON string", setupCommand: []string{`JSON.SET k $ ["ALL"]`}},
	{name: "vector set", repeatedCommand: []string{`VADD k VALUES 3 # 2 1 e# SETATTR {"s":"PAD"}`}},
}

func (k largeKey) build(t *testing.T) *node {
	const padBytes = 1000
	n := newNode(t)
	for _, line := range k.setupCommand {
		if before, after, ok := strings.Cut(line, "ALL"); ok {
			line = before + incompressibleText(0, largeKeyBytes()) + after
		}
		n.batch.Command(0, bytes.Split([]byte(line), []byte(" ")))
	}
	for i := range largeKeyBytes() / padBytes {
		for _, line := range k.repeatedCommand {
			a := args(strings.ReplaceAll(line, "#", fmt.Sprint(i)))
			for j := range a {
				if bytes.Contains(a[j], []byte("PAD")) {
					a[j] = bytes.Replace(a[j], []byte("PAD"), []byte(incompressibleText(i, padBytes)), 1)
				}
			}
			n.batch.Command(0, a)
		}
	}
	n.apply()
	if size := n.recordOf("k").Size(); size < largeKeyBytes()*9/10 {
		t.Fatalf("the key has %d bytes: %.100q", size, n.reply.out)
	}
	n.log, n.batch, n.reply.out = nil, BatchWriter{}, nil
	return n
}

func (n *node) recordOf(key string) Record {
	rec, found := n.e.data.spaceForWrite(0).Get([]byte(key))
	if !found {
		n.t.Fatalf("there is no key %s", key)
	}
	return rec
}

// allocatedBy returns how many bytes f allocates.
func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// hasRaceDetector reports whether the test was built with -race, under which sync.Pool drops items and so causes extra
// allocations.
func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func collectedHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // The garbage in a sync.Pool survives one collection.
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// heapAtEnd is a Reader that measures the live heap when it reaches the end of its data.
type heapAtEnd struct {
	io.Reader
	heap int
}

func (r *heapAtEnd) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF {
		r.heap = collectedHeap()
	}
	return n, err
}

func TestLargeKeysTakeBoundedMemory(t *testing.T) {
	tier.Slow(t)
	for _, k := range keysOfEachType {
		t.Run(k.name, func(t *testing.T) {
			n := k.build(t)
			checkWritesInPieces(t, n)
			checkRestoresInPieces(t, n, k)
		})
	}
}

func checkWritesInPieces(t *testing.T, n *node) {
	// The bound allows a constant for buffers, and a share for the lists that order consumers, vectors and JSON members
	// before they are written.
	most := 2<<20 + largeKeyBytes()/8
	s := n.e.Snapshot()
	defer s.Release()
	var rdb bytes.Buffer
	for what, write := range map[string]func() (int64, error){
		"a snapshot":  func() (int64, error) { return s.WriteTo(io.Discard) },
		"an RDB file": func() (int64, error) { return s.WriteRDBForFoxtail(io.Discard) },
		"a digest":    func() (int64, error) { newStateDigest().finish(n.recordOf("k")); return 0, nil },
	} {
		var err error
		if got := allocatedBy(func() { _, err = write() }); got > most && !hasRaceDetector() || err != nil {
			t.Errorf("%s allocates %d bytes: %v", what, got, err)
		}
	}
	if _, err := s.WriteRDB(&rdb, false); err != nil {
		t.Fatal(err)
	}
	payload := value.AppendRDBValue(nil, n.recordOf("k"))
	if _, isStream := n.recordOf("k").Object().(*value.Stream); isStream {
		// An RDB file encodes consumers in a newer format, so compare only the first half.
		payload = payload[:len(payload)/2]
	}
	if !bytes.Contains(rdb.Bytes(), append([]byte{1, 'k'}, payload[1:]...)) {
		t.Error("the RDB file lacks the bytes of DUMP")
	}
}

func checkRestoresInPieces(t *testing.T, n *node, k largeKey) {
	data := snapshotBytes(t, n.e)
	if obj := n.recordOf("k").Object(); obj != nil {
		codec, _ := value.CodecOf(value.TypeOf(n.recordOf("k")))
		if !bytes.Contains(data, codec.Encode(nil, obj)) {
			t.Error("the pieces differ from the whole encoding")
		}
	}
	var e *Engine
	var err error
	from, before := &heapAtEnd{Reader: bytes.NewReader(data)}, collectedHeap()
	allocated := allocatedBy(func() { e, err = Restore(Options{}, from) })
	if err != nil {
		t.Fatal(err)
	}
	kept := collectedHeap() - before
	if extra := from.heap - before - kept; extra > 1<<20 {
		t.Errorf("Restore holds %d bytes beside the %d that it keeps", extra, kept)
	}
	// JSON is exempt, because its trees leave garbage while they grow, and its strings are copied once.
	if hasGarbage := strings.HasPrefix(k.name, "JSON"); !hasGarbage && allocated > kept+kept/2+1<<20 {
		t.Errorf("Restore allocates %d bytes and keeps %d", allocated, kept)
	}
	if !bytes.Equal(snapshotBytes(t, e), data) {
		t.Error("the restored state has another snapshot")
	}
	data[len(data)/2] ^= 0x80
	if _, err := Restore(Options{}, bytes.NewReader(data)); !errors.Is(err, ErrSnapshot) ||
		!strings.Contains(err.Error(), "checksum") {
		t.Errorf("a flipped bit: %v", err)
	}
	if _, err := Restore(Options{}, bytes.NewReader(data[:len(data)/3])); !errors.Is(err, ErrSnapshot) {
		t.Errorf("a truncated snapshot: %v", err)
	}
	runtime.KeepAlive(n)
}

func TestLargeScriptAndLockSnapshotsUseBoundedMemory(t *testing.T) {
	n := newNode(t)
	for i := range 400 {
		n.batch.Command(0, argsOf("LOCK", incompressibleText(i, 5000), "100000"))
		n.batch.Command(0, argsOf("SCRIPT", "LOAD", "return 1 --"+incompressibleText(i, 5000+i/399*300_000)))
	}
	n.apply()
	if n.e.locks.len() != 400 || n.e.scripts.loaded.Len() != 400 {
		t.Fatalf("%d locks and %d scripts: %.100q", n.e.locks.len(), n.e.scripts.loaded.Len(), n.reply.out)
	}
	data := snapshotBytes(t, n.e)
	s := n.e.Snapshot()
	defer s.Release()
	var err error
	if got := allocatedBy(func() { _, err = s.WriteTo(io.Discard) }); got > 3<<19 || err != nil {
		t.Errorf("a snapshot of %d bytes allocates %d: %v", len(data), got, err)
	}
	if !bytes.Equal(snapshotBytes(t, mustRestore(t, data)), data) {
		t.Error("the restored state has another snapshot")
	}
}
