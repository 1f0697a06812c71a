package engine_test

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// pinnedFootprints has the accounted memory of one key of each type and encoding. The figures decide which writes a
// log entry refuses, so a released figure must never change: a new formula needs a new feature level.
var pinnedFootprints = []struct {
	name       string
	commands   string // Each runs for all items. {i} is the number of the item, and {v} is a value.
	items      int
	valueBytes int
	// bytes is the memory at feature levels 5, 6 and 7. Levels 1 to 4 account like level 5.
	bytes [3]int
}{
	{"short string", "SET k {v}", 1, 100, [3]int{189, 142, 142}},
	{"long string", "SET k {v}", 1, 200_000, [3]int{200089, 204135, 204135}},
	{"string with a deadline", "SET k {v} EX 9999", 1, 100, [3]int{189, 174, 174}},
	{"small hash", "HSET k f{i} {v}", 4, 10, [3]int{157, 109, 109}},
	{"small hash with long values", "HSET k f{i} {v}", 4, 100, [3]int{817, 643, 643}},
	{"small hash with very long values", "HSET k f{i} {v}", 4, 5000, [3]int{20417, 21891, 21891}},
	{"medium hash with long values", "HSET k f{i} {v}", 100, 100, [3]int{12237, 13571, 13571}},
	{"large hash", "HSET k f{i} {v}", 2000, 10, [3]int{61238, 63331, 63331}},
	{"large hash with long values", "HSET k f{i} {v}", 2000, 100, [3]int{241238, 269043, 269043}},
	{"large hash with very long values", "HSET k f{i} {v}", 600, 5000, [3]int{3012237, 3237315, 3237315}},
	{"small hash with deadlines", "HSETEX k EX 9999 FIELDS 1 f{i} {v}", 4, 20, [3]int{577, 339, 339}},
	{"small hash with deadlines and long values", "HSETEX k EX 9999 FIELDS 1 f{i} {v}", 4, 100, [3]int{1069, 771, 771}},
	{"large hash with deadlines", "HSETEX k EX 9999 FIELDS 1 f{i} {v}", 1000, 20, [3]int{120472, 66291, 66291}},
	{"small set", "SADD k m{i}", 10, 0, [3]int{134, 85, 85}},
	{"large set", "SADD k m{i}", 2000, 0, [3]int{41238, 40483, 40483}},
	{"small set of integers", "SADD k {i}", 20, 0, [3]int{137, 88, 88}},
	{"large set of integers", "SADD k {i}", 2000, 0, [3]int{39238, 38195, 38195}},
	{"set with deadlines", "SADD k m{i}; SEXPIRE k 9999 MEMBERS 1 m{i}", 10, 0, [3]int{599, 339, 339}},
	{"small sorted set", "ZADD k {i} m{i}", 5, 0, [3]int{123, 74, 74}},
	{"large sorted set", "ZADD k {i} m{i}", 2000, 0, [3]int{162259, 132355, 132355}},
	{"small list", "RPUSH k {v}", 5, 30, [3]int{253, 208, 208}},
	{"medium list", "RPUSH k {v}", 300, 30, [3]int{10009, 11027, 11027}},
	{"large list", "RPUSH k {v}", 300, 3000, [3]int{911081, 968419, 968419}},
	{"small stream", "XADD k 1-{i} f {v}", 2, 30, [3]int{688, 739, 739}},
	{"large stream", "XADD k 1-{i} f {v}", 1000, 30, [3]int{41823, 44835, 44835}},
	{"stream with groups", "XADD k 1-{i} f v; XGROUP CREATE k g{i} 0; XREADGROUP GROUP g{i} c STREAMS k >", 5, 0,
		[3]int{4198, 5331, 5331}},
	{"small document", `JSON.MERGE k $ {"m{i}":"{v}"}`, 3, 30, [3]int{193, 146, 146}},
	{"large JSON object", `JSON.MERGE k $ {"m{i}":"{v}"}`, 1000, 30, [3]int{43549, 47443, 47443}},
	{"large JSON array", `JSON.SET k $ [] NX; JSON.ARRAPPEND k $ "{v}"`, 1000, 30, [3]int{37677, 37571, 37571}},
	{"small Bloom filter", "BF.ADD k {i}", 20, 0, [3]int{649, 547, 547}},
	{"scaled Bloom filter", "BF.ADD k {i}", 2000, 0, [3]int{7349, 7251, 7251}},
	{"HyperLogLog", "PFADD k {i}", 10, 0, [3]int{136, 87, 87}},
	{"vector set with padding", "VADD k VALUES 3 1 2 {i} m{i}", 45, 0, [3]int{4604, 4771, 4771}},
	{"vector set of floats with padding", "VADD k VALUES 3 1 2 {i} m{i} NOQUANT", 3, 0, [3]int{2705, 2755, 2755}},
	{"vector set of long vectors", "VADD k FP32 {v} m{i}", 300, 4 * 768, [3]int{271735, 288595, 288595}},
	{"suggestions", "FT.SUGADD k word{i} 1", 100, 0, [3]int{-1, 8435, 8435}},
}

// errorKeeper is a Sink and a Reply that discards all replies but the last error.
type errorKeeper struct {
	discarded
	err engine.Error
}

type discarded = engine.Reply // An embedded field named Reply would collide with the method.

func (s *errorKeeper) Err(e engine.Error)          { s.err = e }
func (s *errorKeeper) Reply(int) engine.Reply      { return s }
func (s *errorKeeper) Done()                       {}
func (s *errorKeeper) Blocked(int, uint64)         {}
func (s *errorKeeper) Unblock(uint64) engine.Reply { return s }

func TestFootprintsArePinned(t *testing.T) {
	for _, p := range pinnedFootprints {
		for at, want := range p.bytes {
			level := 5 + at
			if want < 0 { // the type does not exist at this level
				continue
			}
			var batch engine.BatchWriter
			for item := range p.items {
				fill := strings.NewReplacer("{i}", strconv.Itoa(item+1), "{v}", strings.Repeat("A", p.valueBytes))
				for command := range strings.SplitSeq(p.commands, ";") {
					batch.Command(0, bytes.Fields([]byte(fill.Replace(command))))
				}
			}
			batch.SetLevel(level)
			e, sink := engine.New(engine.DefaultOptions()), errorKeeper{discarded: engine.Discard}
			err := e.Apply(engine.Entry{Index: 1, Term: 1, UnixMs: 1_700_000_000_000, Data: batch.Bytes()}, &sink)
			if err != nil || sink.err != "" {
				t.Errorf("%s at level %d: Apply returns %v, and the error reply is %q", p.name, level, err, sink.err)
			} else if got := e.MemoryUsed(); got != want {
				t.Errorf("%s at level %d: %d bytes, want %d", p.name, level, got, want)
			}
		}
	}
}
