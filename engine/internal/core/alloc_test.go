package core

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestHotPathsDoNotAllocate(t *testing.T) {
	n := newNode(t)
	n.do(args("SET key:1 0123456789012345678901234567890123456789"))
	n.do(args("SET n 1000"))
	get, getArgs := Lookup([]byte("get")), args("GET key:1")
	if a := testing.AllocsPerRun(1000, func() { n.e.View(0, get, getArgs, n.nowMs, Discard, 0) }); a != 0 {
		t.Errorf("View(GET) allocates %v times", a)
	}
	var sink Sink = oneReply{Discard}
	index := n.e.Applied()
	for _, line := range []string{"SET key:1 9876543210987654321098765432109876543210", "INCR n",
		"SETEX key:1 100 9876543210987654321098765432109876543210"} {
		a := args(line)
		n.batch.Reset()
		n.batch.Command(0, a)
		encode := testing.AllocsPerRun(1000, func() {
			n.batch.Reset()
			n.batch.Command(0, a)
		})
		if encode != 0 {
			t.Errorf("encoding %s allocates %v times", line, encode)
		}
		apply := func() {
			index++
			if err := n.e.Apply(Entry{Index: index, UnixMs: testStartMs, Seed: 1, Data: n.batch.Bytes()},
				sink); err != nil {
				t.Fatal(err)
			}
		}
		if a := testing.AllocsPerRun(1000, apply); a != 0 {
			t.Errorf("applying %s allocates %v times", line, a)
		}
	}
}

const benchKeys = 100_000

func benchEngine(b *testing.B) *Engine {
	e := New(Options{HashSeed: [4]uint64{1, 2, 3, 4}})
	var batch BatchWriter
	val := make([]byte, 64)
	for i := range benchKeys {
		batch.Command(0, [][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%012d", i), val})
	}
	if err := e.Apply(Entry{Index: 1, UnixMs: testStartMs, Data: batch.Bytes()}, oneReply{Discard}); err != nil {
		b.Fatal(err)
	}
	return e
}

// BenchmarkApplySet applies entries of 64 SET commands that overwrite random keys. One operation is one SET, including
// its encoding.
func BenchmarkApplySet(b *testing.B) { applySets(b, benchEngine(b)) }

func applySets(b *testing.B, e *Engine) {
	var batch BatchWriter
	a := [][]byte{[]byte("SET"), make([]byte, 16), make([]byte, 64)}
	index, k := e.Applied(), uint64(1)
	b.ReportAllocs()
	for b.Loop() {
		k = k*6364136223846793005 + 1442695040888963407
		a[1] = fmt.Appendf(a[1][:0], "key:%012d", (k>>33)%benchKeys)
		batch.Command(0, a)
		if batch.Len() == 64 {
			index++
			if err := e.Apply(Entry{Index: index, UnixMs: testStartMs, Data: batch.Bytes()},
				oneReply{Discard}); err != nil {
				b.Fatal(err)
			}
			batch.Reset()
		}
	}
}

func BenchmarkViewGet(b *testing.B) {
	e := benchEngine(b)
	get := Lookup([]byte("get"))
	a := [][]byte{[]byte("GET"), make([]byte, 16)}
	k := uint64(1)
	b.ReportAllocs()
	for b.Loop() {
		k = k*6364136223846793005 + 1442695040888963407
		a[1] = fmt.Appendf(a[1][:0], "key:%012d", (k>>33)%benchKeys)
		e.View(0, get, a, testStartMs, Discard, 0)
	}
}

// BenchmarkSnapshot writes, and BenchmarkRestore reads, keys of 16 bytes with values of 64 bytes. One operation is one
// key.
func BenchmarkSnapshot(b *testing.B) {
	e := benchEngine(b)
	for done := 0; done < b.N; done += benchKeys {
		s := e.Snapshot()
		n, err := s.WriteTo(io.Discard)
		s.Release()
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(n / benchKeys)
	}
}

func BenchmarkRestore(b *testing.B) {
	data := snapshotBytes(b, benchEngine(b))
	b.SetBytes(int64(len(data) / benchKeys))
	b.ResetTimer()
	for done := 0; done < b.N; done += benchKeys {
		mustRestore(b, data)
	}
}

// BenchmarkApplyRecordedSet is like BenchmarkApplySet, but a change stream records every write.
func BenchmarkApplyRecordedSet(b *testing.B) {
	e := benchEngine(b)
	var batch BatchWriter
	batch.Command(0, args("FOXTAIL CHANGES changes MATCH *"))
	if err := e.Apply(Entry{Index: 2, UnixMs: testStartMs, Data: batch.Bytes()}, oneReply{Discard}); err != nil {
		b.Fatal(err)
	}
	applySets(b, e)
}

// longValue is too long for a listpack.
var longValue = strings.Repeat("v", 100)

// collectionOps are writes that can be repeated on small and large collections without growing the collections.
var collectionOps = []struct {
	name, prepare string
	lines         []string
}{
	{"hash/small", "HSET h a 1 b 2 c 3 d 4 e 5", []string{"HSET h c 7", "HSET h c 8"}},
	{"hash/count", "HSET h n 1", []string{"HINCRBY h n 1"}},
	{"hash/long value", "HSET h a 1 b " + longValue, []string{"HSET h a 22 c 3", "HDEL h c", "HINCRBY h a 1"}},
	{"hash/reads of long value", "HSET h a 1 b " + longValue, []string{"HGET h b", "HGETALL h", "HLEN h"}},
	{"set/ints", "SADD s 1 2 3 4", []string{"SADD s 9", "SREM s 9"}},
	{"set/strings", "SADD s a b c d", []string{"SADD s x", "SREM s x"}},
	{"zset/small", "ZADD z 1 a 2 b 3 c", []string{"ZADD z 5 b", "ZADD z 2 b"}},
	{"list/small", "RPUSH l a b c", []string{"RPUSH l x", "LPOP l"}},
	{"list/queue", "RPUSH l a", []string{"LPUSH l x", "RPOP l"}},
}

func TestSmallCollectionsDoNotAllocate(t *testing.T) {
	for _, op := range collectionOps {
		t.Run(op.name, func(t *testing.T) {
			n := newNode(t)
			n.do(args(op.prepare))
			run := newEntryApplier(t, n, op.lines)
			run()
			if a := testing.AllocsPerRun(500, run); a != 0 {
				t.Errorf("%q allocates %v times", op.lines, a)
			}
		})
	}
}

// newEntryApplier returns a function that applies one log entry with all the command lines.
func newEntryApplier(t testing.TB, n *node, lines []string) func() {
	for _, line := range lines {
		n.batch.Command(0, args(line))
	}
	var sink Sink = oneReply{Discard}
	index := n.e.Applied()
	return func() {
		index++
		if err := n.e.Apply(Entry{Index: index, UnixMs: testStartMs, Seed: index, Data: n.batch.Bytes()},
			sink); err != nil {
			t.Fatal(err)
		}
	}
}

// BenchmarkCollections applies entries of 64 commands like those of redis-benchmark. One operation is one command.
func BenchmarkCollections(b *testing.B) {
	for _, c := range []struct{ name, format string }{
		{"LPUSH", "LPUSH mylist xxx"}, {"RPUSH", "RPUSH mylist xxx"}, {"LPOP", "LPOP mylist"}, {"RPOP", "RPOP mylist"},
		{"SADD", "SADD myset element:%012d"}, {"SPOP", "SPOP myset"}, {"HSET", "HSET myhash element:%012d xxx"},
		{"ZADD", "ZADD myzset %d element:%012[1]d"}, {"ZPOPMIN", "ZPOPMIN myzset"},
	} {
		b.Run(c.name, func(b *testing.B) {
			const members = 100_000
			n := newNode(b)
			for i := range members {
				for _, f := range []string{"RPUSH mylist xxx", "SADD myset element:%012d",
					"ZADD myzset %d element:%012[1]d"} {
					n.batch.Command(0, args(fmt.Sprintf(f+"%[2]v", i, "")))
				}
				if i%64 == 0 {
					n.apply()
				}
			}
			n.apply()
			n.log = nil
			var batch BatchWriter
			batches := make([][]byte, 0, 256)
			for i := range 256 {
				batch.Reset()
				for j := range 64 {
					batch.Command(0, args(fmt.Sprintf(c.format+"%[2]v", (i*64+j)*7919%members, "")))
				}
				batches = append(batches, append([]byte{}, batch.Bytes()...))
			}
			var sink Sink = oneReply{Discard}
			index := n.e.Applied()
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += 64 {
				index++
				if err := n.e.Apply(Entry{Index: index, UnixMs: testStartMs, Seed: index, Data: batches[i/64%256]},
					sink); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
