package core

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"
	"maps"
	"math"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

func randomVector(r *rand.Rand, dim int) []float32 {
	v := make([]float32, dim)
	for i := range v {
		v[i] = r.Float32() - 0.5
	}
	return v
}

func fp32(v ...float32) string {
	var b []byte
	for _, f := range v {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(f))
	}
	return string(b)
}

func argsOf(words ...string) (a [][]byte) {
	for _, word := range words {
		a = append(a, []byte(word))
	}
	return a
}

// vectorNode returns a node with the vector set v, whose elements are named 0 to count-1.
func vectorNode(t testing.TB, count, dim int) *node {
	n, r := newNode(t), rand.New(rand.NewPCG(1, 2))
	n.do(args("DEL v")) // The first batch raises the feature level.
	for i := range count {
		n.batch.Command(0, argsOf("VADD", "v", "FP32", fp32(randomVector(r, dim)...), strconv.Itoa(i)))
		if i%100 == 0 || i == count-1 {
			n.apply()
			n.log, n.reply.out = nil, n.reply.out[:0]
		}
	}
	return n
}

func (n *node) vectorSet(key string) *value.VectorSet {
	rec, _ := n.e.data.dbs[0].space.Get([]byte(key))
	return rec.Object().(*value.VectorSet)
}

// bulksOf returns the strings of a reply that is a list of short words.
func bulksOf(reply string) []string {
	return slices.DeleteFunc(strings.Fields(reply), func(s string) bool { return s[0] == '*' || s[0] == '$' })
}

// Elements are added, changed and removed at random, and the engine is restored in between. The set must match a map,
// and an open view must keep its contents.
func TestVectorSetEqualsAMap(t *testing.T) {
	type element struct {
		vector []float32
		group  int // 0 if the element has no attributes
	}
	const dim = 12
	n, r, model := vectorNode(t, 0, dim), testRand(t), map[string]element{}
	search := func(query []float32, group int) (command [][]byte, want []string) {
		want = slices.Sorted(maps.Keys(model))
		want = slices.DeleteFunc(want, func(name string) bool { return model[name].group != group })
		distance := func(name string) float64 { return vectors.Cosine.Distance(query, model[name].vector) }
		slices.SortFunc(want, func(a, b string) int { return cmp.Compare(distance(a), distance(b)) })
		command = argsOf("VSIM", "v", "FP32", fp32(query...), "TRUTH", "FILTER", fmt.Sprint(".g==", group))
		return command, want[:min(len(want), 10)]
	}
	for round := range tier.Size(8, 24, 200) {
		view := n.e.ReadView(0)
		command, want := search(randomVector(r, dim), 1+r.IntN(2))
		if got := bulksOf(n.do(command)); !slices.Equal(got, want) {
			t.Fatalf("VSIM finds %v, want %v", got, want)
		}
		for range 150 {
			name, group := strconv.Itoa(r.IntN(300)), r.IntN(3)
			attributes := []string{"", `{"g":1}`, `{"g":2}`}[group]
			e, existed := model[name]
			var reply string
			switch r.IntN(4) {
			case 0:
				reply = n.doWords("VREM", "v", name)
				delete(model, name)
			case 1:
				reply, e.group = n.doWords("VSETATTR", "v", name, attributes), group
				if existed {
					model[name] = e
				}
			default:
				e.vector = randomVector(r, dim)
				add := []string{"VADD", "v", "FP32", fp32(e.vector...), name, "NOQUANT"}
				if r.IntN(2) == 0 {
					add, e.group = append(add, "SETATTR", attributes), group
				}
				reply, model[name], existed = n.doWords(add...), e, !existed
			}
			if (reply == ":1") != existed {
				t.Fatalf("element %s: the reply is %s", name, reply)
			}
		}
		seen := wireReply{proto: 2}
		view.View(0, Lookup(command[0]), command, n.nowMs, &seen)
		view.Release()
		if !slices.Equal(bulksOf(string(seen.out)), want) {
			t.Fatalf("the view finds %q, want %v", seen.out, want)
		}
		if round%2 == 0 {
			memory := n.doWords("MEMORY", "USAGE", "v")
			n.e = mustRestore(t, snapshotBytes(t, n.e))
			n.want("MEMORY USAGE v", memory)
		}
		if got := bulksOf(n.doWords("VRANGE", "v", "-", "+")); !slices.Equal(got, slices.Sorted(maps.Keys(model))) {
			t.Fatalf("VRANGE gives %v", got)
		}
	}
}

func TestVectorsMustBeFinite(t *testing.T) {
	n := vectorNode(t, 1, 2)
	for _, f := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
		blob := fp32(1, float32(f))
		for _, command := range [][]string{{"VADD", "v", "FP32", blob, "a"}, {"VSIM", "v", "FP32", blob}} {
			if got := n.doWords(command...); got != "-ERR invalid vector specification" {
				t.Errorf("%s of %v: %s", command[0], f, got)
			}
		}
	}
}

func TestPackedVaddMatchesOriginalCommand(t *testing.T) {
	var packer VectorPacker
	plain, packed, values := vectorNode(t, 0, 1), vectorNode(t, 0, 1), strings.Repeat(" 0.1 -2.5e-3 7 0x10", 4)
	for _, test := range []struct {
		line     string
		isPacked bool
	}{
		{"VADD v VALUES 16" + values + " a NOQUANT SETATTR {}", true},
		{"VADD r reduce 3 values 16" + values + " a", true},
		{"VADD v VALUES 17 1" + values + " a NOQUANT", true},
		{"VADD v VALUES 16" + values + " a what", true},
		{"VADD v VALUES 16" + values, false},
		{"VADD v VALUES 17 inf" + values + " a", false},
		{"VADD v VALUES 99" + values + " a", false},
		{"VADD v REDUCE 1 VALUES", false},
		{"VREM v a", false},
	} {
		a := args(test.line)
		short := packer.Pack(Lookup(a[0]), a)
		if got, want := packed.do(short), plain.do(a); got != want || (len(short) < len(a)) != test.isPacked {
			t.Errorf("%s has %d arguments, and the reply %q for %q", test.line, len(short), got, want)
		}
		if !bytes.Equal(snapshotBytes(t, packed.e), snapshotBytes(t, plain.e)) {
			t.Errorf("%s gives another state", test.line)
		}
	}
}

// A restored node must return elements with equal scores in the same order as the original node.
func TestVectorSearchTieOrderSurvivesRestore(t *testing.T) {
	n := vectorNode(t, 0, 2)
	for i := range 60 {
		n.do(args(fmt.Sprint("VADD v VALUES 2 1 1 ", i*7%40)))
		n.do(args(fmt.Sprint("VREM v ", i*11%40)))
	}
	restored := &node{t: t, e: mustRestore(t, snapshotBytes(t, n.e)), nowMs: n.nowMs, reply: n.reply}
	for _, line := range []string{"VADD v VALUES 2 2 2 new", "VSIM v VALUES 2 1 0", "VLINKS v new", "VINFO v"} {
		if want, got := n.do(args(line)), restored.do(args(line)); got != want {
			t.Errorf("%s: %q after a restore, %q without", line, got, want)
		}
	}
}

func TestRandomElementsAreDistinctAndUniform(t *testing.T) {
	const size, rounds = 32, 200
	n := vectorNode(t, size, 2)
	for _, count := range []int{4, 16} {
		times := map[string]int{}
		for range rounds {
			names := bulksOf(n.doWords("VRANDMEMBER", "v", strconv.Itoa(count)))
			slices.Sort(names)
			if len(slices.Compact(names)) != count {
				t.Fatalf("%d different elements are %v", count, names)
			}
			for _, name := range names {
				times[name]++
			}
		}
		mean, seen := rounds*count/size, slices.Sorted(maps.Values(times))
		if len(seen) != size || seen[0] < mean/2 || seen[size-1] > 2*mean {
			t.Errorf("with %d at a time, elements come so often: %v", count, seen)
		}
	}
}

// Graph edges that the leader computed for one vector set must not be applied to another set under the same key. So
// each set has an ID, which RENAME keeps and COPY does not.
func TestVectorSetsHaveIdentities(t *testing.T) {
	n := vectorNode(t, 2, 2)
	id := n.vectorSet("v").ID()
	for _, line := range []string{"COPY v copy", "RENAME v renamed", "VADD v VALUES 2 1 1 a", "VREM renamed 0"} {
		n.do(args(line))
	}
	n.e = mustRestore(t, snapshotBytes(t, n.e))
	if n.vectorSet("renamed").ID() != id || n.vectorSet("copy").ID() == id || n.vectorSet("v").ID() == id {
		t.Error("only the set that was renamed must have the first identity")
	}
}

func TestDigestOfAVectorSetHasOnlyItsContents(t *testing.T) {
	n := vectorNode(t, 0, 2)
	digest := func(key string) string { return string(n.vectorSet(key).ContentsPieces(nil, nil)) }
	for _, line := range []string{"a VALUES 2 1 2 x", "a VALUES 2 3 1 y", "b VALUES 2 9 9 y", "b VALUES 2 1 2 x"} {
		n.do(args("VADD " + line))
	}
	if digest("a") == digest("b") {
		t.Error("other vectors give the same digest")
	}
	n.do(args("VADD b VALUES 2 3 1 y"))
	if digest("a") != digest("b") {
		t.Error("the same elements give another digest")
	}
}

type longestWriteRecorder struct {
	bytes.Buffer
	longest int
}

func (w *longestWriteRecorder) Write(p []byte) (int, error) {
	w.longest = max(w.longest, len(p))
	return w.Buffer.Write(p)
}

//ci:race
func TestLargeVectorSet(t *testing.T) {
	tier.Medium(t)
	const count, dim = 2400, 4096
	n := vectorNode(t, count, dim)
	search := args("VSIM v ELE 7 TRUTH COUNT 1")

	t.Run("a snapshot has it in pieces", func(t *testing.T) {
		n.want("SET z after", "+OK")
		var w longestWriteRecorder
		s := n.e.Snapshot()
		defer s.Release()
		if _, err := s.WriteTo(&w); err != nil || w.longest > piecewiseObjectBytesMin {
			t.Fatalf("the longest write has %d bytes; %v", w.longest, err)
		}
		if !bytes.Equal(snapshotBytes(t, mustRestore(t, w.Bytes())), w.Bytes()) {
			t.Error("the restored engine has another snapshot")
		}
	})
	t.Run("a long search leaves the loop", func(t *testing.T) {
		reply := wireReply{proto: 2}
		if n.e.View(0, Lookup(search[0]), search, n.nowMs, &reply, ShortRead) || len(reply.out) > 0 {
			t.Errorf("it has replied %q", reply.out)
		}
	})
	t.Run("it lets an entry be suspended", func(t *testing.T) {
		pauses := 0
		n.e.OnPause(50, func(bool) { pauses++ })
		defer n.e.OnPause(0, nil)
		n.reply.out = n.reply.out[:0]
		n.batch.Exec(0, nil, []Queued{{0, search}})
		n.apply()
		if pauses < 10 || string(n.reply.out) != "*1\r\n*1\r\n$1\r\n7\r\n" {
			t.Errorf("%d pauses, and the reply %q", pauses, n.reply.out)
		}
	})
	t.Run("a write after a snapshot copies little", func(t *testing.T) {
		s := n.e.Snapshot()
		defer s.Release()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		n.want("VREM v 9", ":1")
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc > count*dim/10 {
			t.Errorf("%d bytes", after.TotalAlloc-before.TotalAlloc)
		}
	})
}

func TestVectorSetsCountAsMemory(t *testing.T) {
	const count, dim = 200, 256
	n := vectorNode(t, count, dim)
	used := n.e.MemoryUsed()
	if n.e.Evict(&n.batch, Eviction{Volatile: false, By: EvictLRM}, used/2, 10, n.nowMs) != 1 {
		t.Fatal("the set is not chosen for eviction")
	}
	n.apply()
	if freed := used - n.e.MemoryUsed(); freed < count*dim || freed > 2*count*dim {
		t.Errorf("eviction has freed %d bytes", freed)
	}
}

func TestVectorSearchesCountAgainstScriptBudget(t *testing.T) {
	spent := func(count int) int {
		n := vectorNode(t, count, 256)
		n.do(args("VSIM v ELE 0 TRUTH"))
		return n.e.reads.call.spentSteps
	}
	if few, many := spent(10), spent(1000); many < few+100 {
		t.Errorf("%d steps for 10 vectors, %d for 1000", few, many)
	}
}

func TestAFilterThatWouldTakeTooLongIsRefused(t *testing.T) {
	n := vectorNode(t, 0, 2)
	for i := range 25_000 {
		n.batch.Command(0, argsOf("VADD", "v", "VALUES", "1", "1", strconv.Itoa(i), "SETATTR", `{"n":3}`))
	}
	n.apply()
	n.reply.out = nil
	powers := strings.Repeat(".n**.n+", 2000) + "1"
	if got := n.doWords("VSIM", "v", "ELE", "0", "FILTER",
		powers); got != "-ERR FILTER expression is too much work for a set of this size" {
		t.Errorf("2000 powers for each element: %.80s", got)
	}
	if got := n.doWords("VSIM", "v", "ELE", "0", "FILTER", ".n**.n == 27"); strings.HasPrefix(got, "-") {
		t.Errorf("one power for each element: %s", got)
	}
}

// The test uses the median of 21 runs, because the garbage collector may empty a sync.Pool at any time.
func TestVsimDoesNotAllocate(t *testing.T) {
	n := vectorNode(t, 100, 2)
	for _, line := range []string{"ELE 1 WITHSCORES WITHATTRIBS", "VALUES 2 0.5 -1 EF 20", "FP32 abcdefgh"} {
		search, counts := args("VSIM v "+line), make([]float64, 21)
		view := func() { n.e.View(0, Lookup(search[0]), search, n.nowMs, Discard, ShortRead) }
		for i := range counts {
			counts[i] = testing.AllocsPerRun(1, view)
		}
		slices.Sort(counts)
		if counts[len(counts)/2] != 0 {
			t.Errorf("%s allocates %v times, want a median of 0", line, counts)
		}
	}
}

func FuzzVectorSetCodec(f *testing.F) {
	codec, _ := value.CodecOf(value.TypeVectorSet)
	for _, add := range []string{"VALUES 2 1 2 a SETATTR {}", "VALUES 2 1 2 a BIN", "REDUCE 1 VALUES 2 1 2 a NOQUANT"} {
		n := vectorNode(f, 0, 2)
		n.do(args("VADD v " + add))
		n.do(args("VADD v " + strings.Replace(add, "2 a", "3 b", 1)))
		f.Add(codec.Encode(nil, n.vectorSet("v")))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		obj, err := codec.Decode(b)
		if err != nil {
			return
		}
		s := obj.(*value.VectorSet)
		s.Add([]byte("new"), make([]float32, s.Dim()))
		s.Remove(bytes.Clone(s.Random(rand.New(rand.NewPCG(1, 2)))))
		if _, err := codec.Decode(codec.Encode(nil, s)); err != nil && s.Len() > 0 {
			t.Fatal(err)
		}
	})
}

// fillVectors creates the vector set v, in which each element has a string attribute of attributeBytes bytes.
func (n *node) fillVectors(count, attributeBytes int) {
	text := strings.Repeat("x", attributeBytes)
	for i := range count {
		n.batch.Command(0, args(fmt.Sprintf(`VADD v VALUES 3 %d %d 1 e%d SETATTR {"s":"%s"}`, i%7, i%11, i, text)))
	}
	n.apply()
}

// Each VSIM has a low estimated cost, but its filter scans every attribute a hundred times. That work must count, so
// that the transaction can be killed.
func TestFilteredSearchesOfATransactionCanBeEnded(t *testing.T) {
	n := newVerdictNode(t, 3, constantVerdict(KillRest))
	n.fillVectors(200, 2000)
	search := `VSIM v ELE e1 COUNT 1 FILTER ` + strings.Repeat(`"y"in.s||`, 100) + "1"
	lines := []string{"INCR n"}
	for range 200 {
		lines = append(lines, search)
	}
	got := n.applyEntry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(append(lines, "INCR n")...)) })
	if killed := strings.Count(got, string(errKilled)); killed < 199 || len(n.verdictRequests) != 1 ||
		!strings.HasSuffix(got, ":2") {
		t.Errorf("%d searches were ended by %d verdicts: %.200s", killed, len(n.verdictRequests), got)
	}
	n.want("VSIM v ELE e1 COUNT 1", "*1 $2 e1")
}

// The arithmetic of a FILTER must count against the log entry's work budget. Each of the ten searches evaluates about
// 2,000 operators on 100 elements, an estimated 3.2 ms. Only one or two such searches fit in the test node's budget,
// and the others must be killed.
func TestArithmeticFiltersArePricedByTheirTime(t *testing.T) {
	n := newVerdictNode(t, 100_000, constantVerdict(KillRest))
	for i := range 100 {
		n.batch.Command(0, args(fmt.Sprintf(`VADD v VALUES 2 %d 1 e%d SETATTR {"n":%d}`, i, i, i)))
	}
	n.apply()
	search := `VSIM v ELE e1 FILTER ` + strings.Repeat(".n*3+", 999) + ".n<0"
	got := n.applyEntry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(slices.Repeat([]string{search}, 10)...)) })
	if killed := strings.Count(got, string(errKilled)); killed < 8 || killed == 10 {
		t.Errorf("%d of 10 searches were ended, want 8 or 9: %.200s", killed, got)
	}
}

// Redis flags these commands as fast, so the engine normally does not meter them. With large vectors or attributes they
// must be metered, so that they can be killed.
func TestExpensiveVectorReadsCanBeKilled(t *testing.T) {
	tier.Medium(t)
	n := newVerdictNode(t, 0, constantVerdict(Kill))
	for i := range 500 {
		n.batch.Command(0, args(fmt.Sprintf("VADD v FP32 %s e%d", strings.Repeat("abcd", 4096), i)))
	}
	n.batch.Command(0, args("VSETATTR v e1 "+strings.Repeat("x", 1<<20)))
	n.apply()
	for _, line := range []string{"VEMB v e1", "VLINKS v e1", "VGETATTR v e1"} {
		got := n.applyEntry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(slices.Repeat([]string{line}, 14)...)) })
		if killed := strings.Count(got, string(errKilled)); killed == 0 || killed == 14 {
			t.Errorf("%s: %d of 14 commands were ended", line, killed)
		}
	}
}

// compressedListPayload returns a DUMP payload whose LZF data expands to a list of about the given number of two-byte
// elements.
func compressedListPayload(elements int) []byte {
	const perReference = 132 // elements that one LZF back reference expands to
	size := 9 + elements/perReference*perReference*2
	packed := append(binary.LittleEndian.AppendUint32([]byte{7}, uint32(size)), 0xff, 0xff, 1, 1)
	packed = append(packed, bytes.Repeat([]byte{7 << 5, 255, 1}, (size-9)/(2*perReference))...)
	packed = append(packed, 0, 0xff)
	p := binary.BigEndian.AppendUint32([]byte{18, 1, 2, 0xc3, 0x80}, uint32(len(packed)))
	p = append(append(binary.BigEndian.AppendUint32(append(p, 0x80), uint32(size)), packed...), 10, 0)
	table := crc64.MakeTable(bits.Reverse64(0xad93d23594c935a9))
	return binary.LittleEndian.AppendUint64(p, ^crc64.Update(^uint64(0), table, p))
}

func restoreCommand(key string, payload []byte) [][]byte {
	return [][]byte{[]byte("RESTORE"), []byte(key), []byte("0"), payload, []byte("REPLACE")}
}

func TestExpandingPayloadIsRefusedBeforeAllocation(t *testing.T) {
	n := newVerdictNode(t, 0, constantVerdict(Keep))
	n.run("SET l old; VADD r REDUCE 4096 FP32 " + strings.Repeat("abcd", 8192) + " e")
	large := compressedListPayload(30 << 20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := n.applyEntry(func(b *BatchWriter) {
		b.LimitMemory(MemoryLimit{Bytes: 1 << 20})
		b.Command(0, restoreCommand("l", large))
		b.Command(0, restoreCommand("small", compressedListPayload(132)))
		b.Exec(0, nil, queuedOf("DUMP r"))
	})
	runtime.ReadMemStats(&after)
	if refused := "-" + string(errNoRoom); got != refused+" +OK *1 "+refused {
		t.Errorf("got %.300s", got)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 16<<20 {
		t.Errorf("%d bytes were allocated for a payload of %d", allocated, len(large))
	}
	n.want("GET l", "$3 old")
	n.want("LLEN small", ":133")
}

// For each type, DUMP and RESTORE must yield in proportion to the value's size, and a killed RESTORE must change
// nothing.
func TestDumpAndRestoreAreMetered(t *testing.T) {
	tier.Medium(t)
	const items = 3000
	text := strings.Repeat("0123456789", 8)
	for _, form := range []string{
		"APPEND k TTTTTT", "RPUSH k T", "SADD k IT", "HSET k I T", "HSETEX k EX 999 FIELDS 1 I T", "ZADD k I IT",
		"XADD k * f T",
		`JSON.MERGE k $ {"mI":"T"}`, "VADD k VALUES 2 I 1 IT",
	} {
		n, pauses := newNode(t), 0
		for i := range items {
			name, rest, _ := strings.Cut(form, " k ")
			rest = strings.NewReplacer("FIELDS", "FIELDS", "I", fmt.Sprint(i), "T", text).Replace(rest)
			n.batch.Command(0, args(name+" k "+rest))
		}
		n.apply()
		n.e.OnPause(256, func(bool) { pauses++ })
		n.reply.out = n.reply.out[:0]
		n.batch.Exec(0, nil, queuedOf("DUMP k"))
		n.apply()
		_, payload, _ := bytes.Cut(bytes.Clone(n.reply.out[len("*1\r\n"):len(n.reply.out)-2]), []byte("\r\n"))
		dumping := pauses
		n.do(restoreCommand("copy", payload))
		if dumping < 4 || pauses-dumping < 4 ||
			n.do(args("EXISTS copy")) != ":1\r\n" {
			t.Errorf("%s: DUMP has paused %d times, and RESTORE %d times", form, dumping, pauses-dumping)
		}
		n.run("SET old x")
		n.e.OnLong(1000, func(LongScript, bool) Verdict { return Kill })
		if got := n.do(restoreCommand("old", payload)); got != "-"+string(errKilled)+"\r\n" {
			t.Errorf("%s: RESTORE that was ended replies %q", form, got)
		}
		n.want("GET old", "$1 x")
	}
}

func BenchmarkVectorSet(b *testing.B) {
	const dim = 128
	n, r := vectorNode(b, 1000, dim), rand.New(rand.NewPCG(3, 4))
	b.Run("VSIM", func(b *testing.B) {
		search := argsOf("VSIM", "v", "FP32", fp32(randomVector(r, dim)...), "WITHSCORES")
		for cmd := Lookup(search[0]); b.Loop(); n.reply.out = n.reply.out[:0] {
			n.e.View(0, cmd, search, n.nowMs, &n.reply, ShortRead)
		}
	})
	b.Run("VADD", func(b *testing.B) {
		add := argsOf("VADD", "v", "FP32", fp32(randomVector(r, dim)...), "")
		for i := 0; b.Loop(); i++ {
			add[4] = strconv.AppendInt(add[4][:0], int64(r.IntN(1_000_000)), 10)
			n.batch.Command(0, add)
			if i%100 == 0 {
				n.apply()
				n.log, n.reply.out = nil, n.reply.out[:0]
			}
		}
	})
}

// BenchmarkMillionVectors snapshots and restores a set of a million vectors. It needs 4 GB. Run it with -benchtime 1x.
func BenchmarkMillionVectors(b *testing.B) {
	const count, dim = 1_000_000, 768
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	empty := heap()
	n := vectorNode(b, count, dim)
	b.ReportMetric((heap()-empty)/count, "heap-B/vector")
	b.ReportMetric(float64(n.vectorSet("v").Bytes())/count, "counted-B/vector")

	add := argsOf("VADD", "v", "FP32", fp32(make([]float32, dim)...), "123456")
	start := time.Now()
	s := n.e.Snapshot()
	defer s.Release()
	n.do(add)
	b.ReportMetric(float64(time.Since(start).Microseconds()), "us/snapshot+VADD")

	start = time.Now()
	if _, err := s.WriteTo(io.Discard); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(time.Since(start).Seconds(), "s/write")

	start = time.Now()
	r, w := io.Pipe()
	go func() {
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	var err error
	if n.e, err = Restore(DefaultOptions(), r); err != nil || n.vectorSet("v").Len() != count {
		b.Fatal("the set is not restored: ", err)
	}
	b.ReportMetric(time.Since(start).Seconds(), "s/write+restore")
}
