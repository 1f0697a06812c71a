package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

func vectorSetIn(n *node, key string) *value.VectorSet {
	rec, _ := n.e.data.dbs[0].space.Get([]byte(key))
	return rec.Object().(*value.VectorSet)
}

func TestVectorSetIsRestored(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK") // This write raises the feature level.
	for i := range 50 {
		n.do(args(fmt.Sprintf(`VADD k VALUES 2 1 %d e%d SETATTR {"n":%d}`, i, i, i)))
	}
	payload := string(value.AppendRDBVectorSet(nil, vectorSetIn(n, "k"), true, nil))
	if got := n.do(args("DUMP k")); got != fmt.Sprintf("$%d\r\n%s\r\n", len(payload), payload) {
		t.Errorf("DUMP replies %q", got)
	}
	pauses := 0
	n.e.OnPause(100, func(between bool) {
		if !between {
			pauses++
		}
	})
	if got := n.atLevel(4, "RESTORE", "copy", "0", payload); got != "+OK\r\n" || pauses == 0 {
		t.Fatalf("RESTORE replies %s after %d pauses", got, pauses)
	}
	n.want("VSIM copy ELE e0 FILTER .n==7", "*1 $2 e7")
	if id := vectorSetIn(n, "copy").ID(); id == 0 || id == vectorSetIn(n, "k").ID() {
		t.Errorf("the copy has the ID %d", id)
	}
	const bad = "-ERR Bad data format"
	for level, want := range map[int]string{1: bad, 3: bad + ": there are no vector sets here"} {
		if got := newNode(t).atLevel(level, "RESTORE", "k", "0", payload); got != want+"\r\n" {
			t.Errorf("at level %d: %s", level, got)
		}
	}
}

func TestFeedFlagsCommandsThatNeedVectorSets(t *testing.T) {
	n := newNode(t)
	n.batch.Feed(FeedOn)
	n.apply()
	log := n.e.FeedLog()
	for _, step := range []struct {
		line string
		has  bool
	}{
		{"SET a 1", false}, {"VADD k VALUES 1 1 a", true}, {"VADD k VALUES 1 1 b", true}, {"VSETATTR k a {}", true},
		{"VREM k c", false}, {"VREM k b", true}, {"VCARD k", false}, {"EXPIRE k 100", false}, {"MOVE k 1", true},
	} {
		before := log.Last()
		n.do(args(step.line))
		if log.NeedsModuleAfter(ModuleVectorSets, before) != step.has || log.NeedsModuleAfter(ModuleJSON, 0) {
			t.Errorf("%s: the feed has %q, and says %v", step.line, log.After(before), !step.has)
		}
	}
}

// A vector set in the replication stream needs its graph only for Redis replicas. A stream that only moves data to
// another shard omits the graph, which is expensive to build.
func TestOnlyRedisReplicasReceiveVectorGraphs(t *testing.T) {
	for wish, links := range map[FeedWish]bool{FeedOn: true, FeedMove: false} {
		n := newNode(t)
		n.batch.Feed(wish)
		n.apply()
		n.do(args("VADD k VALUES 2 1 0 a"))
		n.do(args("VADD k VALUES 2 0 1 b"))
		want := value.AppendRDBVectorSet(nil, vectorSetIn(n, "k"), links, nil)
		n.do(args("MOVE k 1"))
		if !bytes.Contains(n.e.FeedLog().After(0), want) {
			t.Errorf("the feed for %q has %q", wish, n.e.FeedLog().After(0))
		}
	}
}

// A JSON document is dumped in the format of the RedisJSON module: the module type, encoding version 3, one string, and
// the end marker.
func TestDocumentIsDumpedForRedis(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK") // This write raises the feature level.
	n.want(`JSON.SET k $ {"a":1.50}`, "+OK")
	rec, _ := n.e.data.dbs[0].space.Get([]byte("k"))
	payload := string(payloadForReplicas(rec))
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
	n.want("SET first 1", "+OK") // This write raises the feature level.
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
