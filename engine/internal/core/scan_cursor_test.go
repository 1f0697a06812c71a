package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func TestScanLeavesItsCallbackOnTheStack(t *testing.T) {
	space := keyspace.New([4]uint64{1, 2, 3, 4})
	space.Set([]byte("key"), []byte("value"), keyspace.SetOptions{})
	allocations := testing.AllocsPerRun(10, func() {
		seen := 0
		scanSpace(space, 0, scanGrain, 10, func(keyspace.Record) bool {
			seen++
			return true
		})
		if seen != 1 {
			t.Errorf("the scan visited %d keys, want 1", seen)
		}
	})
	if allocations != 0 {
		t.Errorf("a scan allocates %v times, want 0", allocations)
	}
}

// scanInEntries runs a whole iteration with one transaction per step, and returns the replies.
func (n *node) scanInEntries(level int, count string) (pages []string) {
	for cursor := "0"; cursor != "0" || pages == nil; cursor = strings.Fields(pages[len(pages)-1])[3] {
		pages = append(pages, n.applyEntry(func(b *BatchWriter) {
			b.Exec(0, nil, queuedOf("SCAN "+cursor+" COUNT "+count))
			b.SetLevel(level)
		}))
	}
	return pages
}

// keysWithEqualHashes returns two keys that have the same hash in the node's keyspaces, in ascending order.
func (n *node) keysWithEqualHashes() []string {
	space := keyspace.New(n.e.config.Seed)
	byHash := map[uint32]string{}
	for i := 0; ; i++ {
		key := fmt.Sprint("tie:", i)
		hash := space.Hash([]byte(key))
		if other, found := byHash[hash]; found {
			return []string{min(key, other), max(key, other)}
		}
		byHash[hash] = key
	}
}

// Old logs keep the order of insertion.
func TestScanInEntryOrdersEqualHashesByKey(t *testing.T) {
	keys := newNode(t).keysWithEqualHashes()
	for level, first := range map[int]string{feature.ReplicatedScans - 1: keys[1], feature.ReplicatedScans: keys[0]} {
		n := newNode(t)
		n.atLevel(level, "MSET", keys[1], "v", keys[0], "v")
		pages := n.scanInEntries(level, "1")
		if words := strings.Fields(pages[0]); len(pages) != 1 || words[4] != "*2" || words[6] != first {
			t.Errorf("level %d: got %q, want one page with both keys, and %s first", level, pages, first)
		}
	}
}

func TestScanInEntryIgnoresTheFormerSizeOfTheTable(t *testing.T) {
	const kept = 100
	shrunken := newScannedNode(t, "SET e%d v", Level, true)
	for i := kept; i < scannedElements; i++ {
		shrunken.batch.Command(0, args(fmt.Sprint("DEL e", i)))
	}
	shrunken.apply()
	restored := newNode(t)
	restored.e = mustRestore(t, snapshotBytes(t, shrunken.e))

	for count, wantPages := range map[string]int{"1": kept, "10": kept / 10, "99": 2} {
		pages := shrunken.scanInEntries(Level, count)
		if other := restored.scanInEntries(Level, count); !slices.Equal(pages, other) {
			t.Errorf("COUNT %s: the pages differ: %s", count, contrast(fmt.Sprint(pages), fmt.Sprint(other)))
		}
		if keys := strings.Count(strings.Join(pages, ""), " e"); keys != kept || len(pages) != wantPages {
			t.Errorf("COUNT %s: %d keys in %d pages, want %d in %d", count, keys, len(pages), kept, wantPages)
		}
	}
}
