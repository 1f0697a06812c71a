package core

import (
	"fmt"
	"strings"
	"testing"
)

// onView runs a read on a ReadView, as a background read does.
func (n *node) onView(a [][]byte) string {
	view := n.e.ReadView(0)
	defer view.Release()
	cmd, _ := n.e.Resolve(a)
	n.reply.out = n.reply.out[:0]
	view.View(0, cmd, a, n.nowMs, &n.reply)
	return string(n.reply.out)
}

func TestScanContinuesOnAViewWithEachKeyOnce(t *testing.T) {
	n := nodeWithKeys(t, 1000, 1)
	reader, other := n.do, n.onView
	scanAll(t, 1000, "COUNT 50", func(a [][]byte) string {
		reader, other = other, reader
		return reader(a)
	})
}

func TestRandomkeyFindsALiveKeyOnAView(t *testing.T) {
	if got := newBacklog(t, 2*dueStep, "SET k v").onView(args("RANDOMKEY")); got != "$1\r\nk\r\n" {
		t.Errorf("RANDOMKEY replies %q", got)
	}
}

// scanAll iterates over keys that begin with "key:", checks that each appears once, and returns the number of calls.
func scanAll(t *testing.T, keys int, options string, read func([][]byte) string) (calls int) {
	t.Helper()
	seen, total := map[string]bool{}, 0
	for cursor := "0"; calls == 0 || cursor != "0"; calls++ {
		words := strings.Fields(read(args("SCAN " + cursor + " " + options)))
		cursor = words[2]
		for _, word := range words {
			if strings.HasPrefix(word, "key:") {
				seen[word], total = true, total+1
			}
		}
	}
	if len(seen) != keys || total != keys {
		t.Errorf("SCAN has returned %d keys, %d of them different, want %d", total, len(seen), keys)
	}
	return calls
}

func nodeWithKeys(t *testing.T, keys, digits int) *node {
	n := newNode(t)
	for i := range keys {
		n.batch.Command(0, args(fmt.Sprintf("SET key:%0*d v", digits, i)))
	}
	n.apply()
	return n
}

func TestScanOnViewsNeedsABoundedNumberOfCalls(t *testing.T) {
	if calls := scanAll(t, 1000, "COUNT 1", nodeWithKeys(t, 1000, 1).onView); calls != 256 {
		t.Errorf("the iteration took %d calls, want 256", calls)
	}
}

func TestScanOfLongKeysStaysOnTheEventLoop(t *testing.T) {
	n := nodeWithKeys(t, 3000, 1000)
	for options, keys := range map[string]int{"COUNT 10000": 3000, "COUNT 10000 MATCH other*": 0} {
		scanAll(t, keys, options, func(a [][]byte) string {
			cmd, _ := n.e.Resolve(a)
			n.reply.out = n.reply.out[:0]
			if done := n.e.View(0, cmd, a, n.nowMs, &n.reply, ShortRead); !done || len(n.reply.out) >= 1<<20 {
				t.Fatalf("%s: done is %v, and the reply has %d bytes", options, done, len(n.reply.out))
			}
			return string(n.reply.out)
		})
	}
}
