package core

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

const scannedElements = 3000

// scanFixtures has a command that adds the element e<N>, for each command that scans those elements.
var scanFixtures = map[string]string{
	"SCAN": "SET e%d v", "HSCAN k": "HSET k e%d v", "SSCAN k": "SADD k e%d", "ZSCAN k": "ZADD k 1 e%d",
}

// newScannedNode returns a node with the elements. With the usual seed of tests, many short keys have similar hashes.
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

// scanStep counts the elements of one step in seen, and returns the next cursor.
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

// finishScan checks that all further cursors fit in 31 bits, and that the whole iteration has each element once.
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
		n.cut()
		n.divide(scannedElements)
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
			n.want("DEL other", ":0") // raises the level
			n.finishScan(command, cursor, 10, seen)
		}
	}
}
