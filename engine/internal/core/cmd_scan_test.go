package core

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

const scannedElements = 3000

// scanFixtures maps each scan command to a command that adds the element e<N> to the collection that it scans.
var scanFixtures = map[string]string{
	"SCAN": "SET e%d v", "HSCAN k": "HSET k e%d v", "SSCAN k": "SADD k e%d", "ZSCAN k": "ZADD k 1 e%d",
}

// newScannedNode returns a node that the command add has filled with elements. If isUniform is set, the node uses a
// well-mixed hash seed, because the usual test seed gives many short keys similar hashes.
func newScannedNode(t *testing.T, add string, level int, isUniform bool) *node {
	n := newNode(t)
	if isUniform {
		n.e = New(Options{HashSeed: [4]uint64{0x9e3779b97f4a7c15, 0xd1b54a32d192ed03, 0x2545f4914f6cdd1d, 1<<63 - 25}})
	}
	for i := range scannedElements {
		n.batch.Command(0, args(fmt.Sprintf(add, i)))
	}
	n.batch.SetLevel(level)
	n.apply()
	return n
}

// scanStep runs one scan command, counts the returned elements in seen, and returns the next cursor.
func (n *node) scanStep(command string, cursor uint64, count int, seen map[string]int) uint64 {
	words := strings.Fields(n.do(args(fmt.Sprint(command, " ", cursor, " COUNT ", count))))
	for _, word := range words {
		if word[0] == 'e' {
			seen[word]++
		}
	}
	next, err := strconv.ParseUint(words[2], 10, 64)
	if err != nil {
		n.t.Fatal(words)
	}
	return next
}

// finishScan completes a scan. It checks that each cursor fits in 31 bits, and that each element was returned exactly
// once.
func (n *node) finishScan(command string, cursor uint64, count int, seen map[string]int) {
	n.t.Helper()
	for {
		if cursor = n.scanStep(command, cursor, count, seen); cursor >= 1<<31 {
			n.t.Fatalf("%s returns the cursor %d", command, cursor)
		}
		if cursor == 0 {
			break
		}
	}
	for i := range scannedElements {
		if times := seen["e"+strconv.Itoa(i)]; times != 1 {
			n.t.Fatalf("%s COUNT %d returns e%d %d times", command, count, i, times)
		}
	}
}

func TestScanCursorsFitIn31Bits(t *testing.T) {
	for command, add := range scanFixtures {
		n := newScannedNode(t, add, Level, false)
		for _, count := range []int{1, 10, 1000} {
			n.finishScan(command, 0, count, map[string]int{})
		}
		n.partition()
		n.partitionKeys(scannedElements)
		n.finishScan(command, 0, 7, map[string]int{})
	}
}

func TestScanContinuesAcrossTheUpgradeToShortCursors(t *testing.T) {
	for command, add := range scanFixtures {
		for _, before := range []int{1, 1000, 2500} {
			n, seen := newScannedNode(t, add, 6, true), map[string]int{}
			cursor := n.scanStep(command, 0, before, seen)
			if len(seen) != before || cursor >= 1<<31 != (before > scannedElements/2) {
				t.Errorf("at level 6, %s returns %d elements and the cursor %d", command, len(seen), cursor)
			}
			n.want("DEL other", ":0") // This write raises the feature level.
			n.finishScan(command, cursor, 10, seen)
		}
	}
}

// doOnView runs a read on a ReadView, as a background read does.
func (n *node) doOnView(a [][]byte) string {
	view := n.e.ReadView(0)
	defer view.Release()
	cmd, _ := n.e.Resolve(a)
	n.reply.out = n.reply.out[:0]
	view.View(0, cmd, a, n.nowMs, &n.reply)
	return string(n.reply.out)
}

func TestScanContinuesOnAViewWithEachKeyOnce(t *testing.T) {
	n := nodeWithKeys(t, 1000, 1)
	reader, other := n.do, n.doOnView
	scanAll(t, 1000, "COUNT 50", func(a [][]byte) string {
		reader, other = other, reader
		return reader(a)
	})
}

func TestRandomkeyFindsALiveKeyOnAView(t *testing.T) {
	backlogged := newNodeWithExpiryBacklog(t, 2*expiredPerEntry, "SET k v")
	if got := backlogged.doOnView(args("RANDOMKEY")); got != "$1\r\nk\r\n" {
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
	if calls := scanAll(t, 1000, "COUNT 1", nodeWithKeys(t, 1000, 1).doOnView); calls != 256 {
		t.Errorf("the iteration took %d calls, want 256", calls)
	}
}

func TestScanOfLongKeysStaysOnTheEventLoop(t *testing.T) {
	n := nodeWithKeys(t, 3000, 1000)
	for options, keys := range map[string]int{"COUNT 2999": 3000, "COUNT 2999 MATCH other*": 0} {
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
