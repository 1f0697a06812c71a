package core

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A document has the form of Redis' module: its type, encoding 3, one string and the end.
func TestDocumentIsDumpedForRedis(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK") // raises the level
	n.want(`JSON.SET k $ {"a":1.50}`, "+OK")
	rec, _ := n.e.data.dbs[0].space.Get([]byte("k"))
	payload := string(value.AppendRDB(nil, rec))
	if !strings.HasPrefix(payload, "\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x0a{\"a\":1.50}\x00\x0a\x00") {
		t.Fatalf("DUMP replies %q", payload)
	}
	if got := n.atLevel(4, "RESTORE", "copy", "0", payload); got != "+OK\r\n" {
		t.Fatal(got)
	}
	n.want("JSON.GET copy", `$10 {"a":1.50}`)
	const bad = "-ERR Bad data format"
	for level, want := range map[int]string{1: bad, 3: bad + ": there are no JSON documents here"} {
		if got := newNode(t).atLevel(level, "RESTORE", "k", "0", payload); got != want+"\r\n" {
			t.Errorf("at level %d: %s", level, got)
		}
	}
}

func TestFeedFlagsCommandsThatNeedJSONModule(t *testing.T) {
	n := newNode(t)
	n.batch.Feed(FeedOn)
	n.apply()
	log := n.e.FeedLog()
	for _, step := range []struct {
		line string
		has  bool
	}{
		{"SET json.a 1", false}, {"JSON.SET k $ [1]", true}, {"JSON.ARRAPPEND k $ 2", true}, {"EXPIRE k 100", false},
		{"JSON.SET k $ [3] NX", false}, {"DEL k", false},
	} {
		before := log.Last()
		n.do(args(step.line))
		if log.NeedsModuleAfter(ModuleJSON, before) != step.has {
			t.Errorf("%s: the feed has %q, and says %v", step.line, log.After(before), !step.has)
		}
	}
}

func TestChangeStreamHasDocuments(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK") // raises the level
	n.do(args("FOXTAIL CHANGES c MATCH k"))
	n.want(`JSON.SET k $ {"a":1}`, "+OK")
	n.do(args("JSON.NUMINCRBY k $.a 1"))
	if got := n.do(args("XREVRANGE c + - COUNT 1")); !strings.Contains(got, `{"a":2}`) {
		t.Errorf("the last change is %s", got)
	}
	n.want(`JSON.SET k $.b "`+strings.Repeat("x", changeValueMax)+`"`, "+OK")
	if got := n.do(args("XREVRANGE c + - COUNT 1")); strings.Contains(got, "value") {
		t.Errorf("the change of a long document is %.200s", got)
	}
}
