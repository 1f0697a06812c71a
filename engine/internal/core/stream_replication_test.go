package core_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// A primary decides which entries are duplicates, whatever the replica remembers.
func TestPrimaryDecidesStreamEntryDeduplication(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	core.ActAsReplica(e, true)
	for _, line := range []string{
		"XADD q IDMP p a 1000-0 f v",
		"XADD q IDMP p a * f v",         // a duplicate
		"XADD q IDMP p forgotten * f v", // a duplicate that only the primary remembers
		"XADD q IDMP p a 1000-1 f v",    // the primary has forgotten the ID
		"XADD q IDMP p a 1000-1 f v",    // a duplicate, as Foxtail sends it
	} {
		s.do(e, strings.Fields(line)...)
	}
	core.ActAsReplica(e, false)
	id, length := s.do(e, "XADD", "q", "IDMP", "p", "a", "*", "f", "v"), s.do(e, "XLEN", "q")
	if id != "1000-1" || !strings.Contains(length, " 2") {
		t.Errorf("a retry gets the ID %s, and the length is %s", id, length)
	}
}

// stream-idmp-* apply to new streams, and reach a replica that has other settings.
func TestIdempotenceSettingsAreReplicated(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	s.apply(e, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	s.do(e, "XADD", "old", "*", "f", "v")
	s.apply(e, func(b *engine.BatchWriter) {
		b.SetSettings(map[string]string{"stream-idmp-maxsize": "1", "stream-idmp-duration": "777"})
	})
	s.do(e, "XGROUP", "CREATE", "made", "g", "0", "MKSTREAM")
	for _, key := range []string{"old", "made", "new"} { // only the first remembers two IDs, and has an entry already
		for _, id := range []string{"a", "b", "a"} {
			s.do(e, "XADD", key, "IDMP", "p", id, "*", "f", "v")
		}
		length, info := s.do(e, "XLEN", key), s.do(e, "XINFO", "STREAM", key)
		if !strings.Contains(length, " 3") || strings.Contains(info, " 777\n") != (key != "old") {
			t.Errorf("%s has the length %s: %s", key, length, info)
		}
	}
	r := &replica{e: engine.New(engine.DefaultOptions()), sameClock: true}
	if err := r.follow(e); err != nil {
		t.Error(err)
	}
}

func TestFeedReportsRequiredRedisVersion(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	s.apply(e, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	for _, step := range [][2]string{
		{"XADD q 1 f v", "7.0"}, {"XADD q 2 f v", "7.0"}, {"XADD q 3 f v", "7.0"}, {"XGROUP CREATE q g 0", "7.0"},
		{"XREADGROUP GROUP g c STREAMS q >", "7.0"}, {"XACK q g 2", "7.0"}, {"XTRIM q MAXLEN 0 ACKED", "8.6"},
		{"XACKDEL q g DELREF IDS 1 1", "7.0"}, {"XNACK q g FAIL IDS 1 3", "8.8"}, {"COPY q q DB 1", "8.8"},
		{"XCFGSET q IDMP-MAXSIZE 5", "8.6"}, {"XADD q IDMPAUTO p * f v", "8.6"}, {"HSET h f v", "7.0"},
		{"HEXPIRE h 100 FIELDS 1 f", "7.4"}, {"SADDEX s EX 100 MEMBERS 1 m", "8.12"}, {"SET a 1", "7.0"},
		{"BITOP ONE b a a", "8.6"}, {"ZUNIONSTORE z 1 s AGGREGATE COUNT", "8.8"}, {"BLESS SET a NO-EVICT", "7.0"},
		{"MOVE a 1", "8.12"},
	} {
		offset := e.FeedLog().Last()
		s.do(e, strings.Fields(step[0])...)
		if got := engine.RedisName(e.FeedLog().Versions.After(offset)); got != step[1] {
			t.Errorf("%s needs Redis %s, not %s", step[0], got, step[1])
		}
	}
}

// An element of 16,378 bytes is written outside a listpack, also if it shares its node with other elements.
func TestElementWithTwoEncodingsInALargeNode(t *testing.T) {
	random := make([]byte, 16378)
	if _, err := rand.NewChaCha8([32]byte{}).Read(random); err != nil {
		t.Fatal(err)
	}
	text, option := string(random), engine.DefaultOptions()
	option.Encoding.ListMaxListpackSize = -5
	s, e := &shards{t: t, nowMs: 1000}, engine.New(option)
	for range 4 { // from one packed value to several nodes
		s.do(e, "RPUSH", "list", "a", text, text, "b", "1")
		payload := s.do(e, "DUMP", "list")
		s.do(e, "RESTORE", "copy", "0", payload, "REPLACE")
		if strings.Contains(payload, "\xf0\xfa\x3f\x00\x00"+text[:8]) {
			t.Error("a listpack has the element")
		}
		if s.do(e, "LRANGE", "copy", "0", "-1") != s.do(e, "LRANGE", "list", "0", "-1") {
			t.Error("the copy has other elements")
		}
	}
}
