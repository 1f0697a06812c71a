package core

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"math/bits"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// fillVectors stores a set v of vectors whose attributes have a long string.
func (n *node) fillVectors(count, attributeBytes int) {
	text := strings.Repeat("x", attributeBytes)
	for i := range count {
		n.batch.Command(0, args(fmt.Sprintf(`VADD v VALUES 3 %d %d 1 e%d SETATTR {"s":"%s"}`, i%7, i%11, i, text)))
	}
	n.apply()
}

// Each search is cheap by its estimate, but searches all attributes a hundred times.
func TestFilteredSearchesOfATransactionCanBeEnded(t *testing.T) {
	n := newJudged(t, 3, always(KillRest))
	n.fillVectors(200, 2000)
	search := `VSIM v ELE e1 COUNT 1 FILTER ` + strings.Repeat(`"y"in.s||`, 100) + "1"
	lines := []string{"INCR n"}
	for range 200 {
		lines = append(lines, search)
	}
	got := n.entry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(append(lines, "INCR n")...)) })
	if killed := strings.Count(got, string(errKilled)); killed < 199 || len(n.asked) != 1 ||
		!strings.HasSuffix(got, ":2") {
		t.Errorf("%d searches were ended by %d verdicts: %.200s", killed, len(n.asked), got)
	}
	n.want("VSIM v ELE e1 COUNT 1", "*1 $2 e1")
}

// Each filter is estimated at 3.2 ms. The budget stands for 8.5 ms at 85 ns a unit, so at most two searches may run.
func TestArithmeticFiltersArePricedByTheirTime(t *testing.T) {
	n := newJudged(t, 100_000, always(KillRest))
	for i := range 100 {
		n.batch.Command(0, args(fmt.Sprintf(`VADD v VALUES 2 %d 1 e%d SETATTR {"n":%d}`, i, i, i)))
	}
	n.apply()
	search := `VSIM v ELE e1 FILTER ` + strings.Repeat(".n*3+", 999) + ".n<0"
	got := n.entry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(slices.Repeat([]string{search}, 10)...)) })
	if killed := strings.Count(got, string(errKilled)); killed < 8 || killed == 10 {
		t.Errorf("%d of 10 searches were ended, want 8 or 9: %.200s", killed, got)
	}
}

// Redis calls these commands fast, so they bypass the meter unless they are expensive.
func TestExpensiveVectorReadsCanBeKilled(t *testing.T) {
	n := newJudged(t, 0, always(Kill))
	for i := range 500 {
		n.batch.Command(0, args(fmt.Sprintf("VADD v FP32 %s e%d", strings.Repeat("abcd", 4096), i)))
	}
	n.batch.Command(0, args("VSETATTR v e1 "+strings.Repeat("x", 1<<20)))
	n.apply()
	for _, line := range []string{"VEMB v e1", "VLINKS v e1", "VGETATTR v e1"} {
		got := n.entry(func(b *BatchWriter) { b.Exec(0, nil, queuedOf(slices.Repeat([]string{line}, 14)...)) })
		if killed := strings.Count(got, string(errKilled)); killed == 0 || killed == 14 {
			t.Errorf("%s: %d of 14 commands were ended", line, killed)
		}
	}
}

// packedList returns a payload whose LZF string expands to a list of about so many elements, each of two bytes.
func packedList(elements int) []byte {
	const perReference = 132 // elements
	size := 9 + elements/perReference*perReference*2
	packed := append(binary.LittleEndian.AppendUint32([]byte{7}, uint32(size)), 0xff, 0xff, 1, 1)
	packed = append(packed, bytes.Repeat([]byte{7 << 5, 255, 1}, (size-9)/(2*perReference))...)
	packed = append(packed, 0, 0xff)
	p := binary.BigEndian.AppendUint32([]byte{18, 1, 2, 0xc3, 0x80}, uint32(len(packed)))
	p = append(append(binary.BigEndian.AppendUint32(append(p, 0x80), uint32(size)), packed...), 10, 0)
	table := crc64.MakeTable(bits.Reverse64(0xad93d23594c935a9))
	return binary.LittleEndian.AppendUint64(p, ^crc64.Update(^uint64(0), table, p))
}

func restoreOf(key string, payload []byte) [][]byte {
	return [][]byte{[]byte("RESTORE"), []byte(key), []byte("0"), payload, []byte("REPLACE")}
}

func TestExpandingPayloadIsRefusedBeforeAllocation(t *testing.T) {
	n := newJudged(t, 0, always(Keep))
	n.run("SET l old; VADD r REDUCE 4096 FP32 " + strings.Repeat("abcd", 8192) + " e")
	large := packedList(30 << 20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := n.entry(func(b *BatchWriter) {
		b.LimitMemory(MemoryLimit{Bytes: 1 << 20})
		b.Command(0, restoreOf("l", large))
		b.Command(0, restoreOf("small", packedList(132)))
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

// DUMP and RESTORE of each type pause in proportion to their size, and a verdict ends RESTORE without a trace.
func TestDumpAndRestoreAreMetered(t *testing.T) {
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
		n.do(restoreOf("copy", payload))
		if dumping < 4 || pauses-dumping < 4 ||
			n.do(args("EXISTS copy")) != ":1\r\n" {
			t.Errorf("%s: DUMP has paused %d times, and RESTORE %d times", form, dumping, pauses-dumping)
		}
		n.run("SET old x")
		n.e.OnLong(1000, func(LongScript, bool) Verdict { return Kill })
		if got := n.do(restoreOf("old", payload)); got != "-"+string(errKilled)+"\r\n" {
			t.Errorf("%s: RESTORE that was ended replies %q", form, got)
		}
		n.want("GET old", "$1 x")
	}
}
