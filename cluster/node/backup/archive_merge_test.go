package backup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The leader's memory grows with the number of files, so a large write must not keep the small files from being merged.
func TestArchiveMergesFilesAroundLargeWrites(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct{ writes, bytes, logs int }{{8, mergeBytes / 8, 1}, {1, mergeBytes, 2}} {
		d, to := newTestNode(t, 1, nil), newMemoryStore()
		a := newArchiveIn(t, d, to)
		for range c.writes {
			a.count(d, mergeParts/2)
			d.write("SET", "large", strings.Repeat("v", c.bytes))
			d.write("INCR", "n")
			a.steps()
		}
		if logs := to.history().logs; len(logs) != c.logs {
			t.Errorf("%+v: the archive has %d log files", c, len(logs))
		}
		expectVerdict(t, to, CheckOptions{}, good, "2 keys")
	}
}

func TestMergeDoesNotStorePrunedEntriesAgain(t *testing.T) {
	d, to := newTestNode(t, 1, nil), newMemoryStore()
	a := newArchiveIn(t, d, to)
	a.count(d, 3)
	pruned := d.applied()
	a.renewSnapshot()
	a.keep = time.Hour // The node's clock is in the past, so all entries have expired.
	a.beginPruning(t.Context())
	if err := <-a.pruning; err != nil {
		t.Fatal(err)
	}

	a.keep = 0
	a.count(d, mergeParts)
	if first := to.history().logs[0]; first.before.Index != pruned {
		t.Errorf("the entries up to %d were pruned, but the archive has %s", pruned, first.Name)
	}
}

// busyArchive is a shard with two nodes that take turns in archiving small and large writes.
type busyArchive struct {
	t        *testing.T
	rand     *rand.Rand
	node     *testNode
	store    *memoryStore
	archives [2]*testArchive // the first one is the leader's
	counts   []pointInTime   // counts[i] is the entry that has set the key n to i+1
}

// write archives a few writes, and sometimes changes the leader.
func (b *busyArchive) write() {
	for range 1 + b.rand.IntN(mergeParts) {
		if b.rand.IntN(40) == 0 {
			b.node.write("SET", "large", strings.Repeat("v", 1+b.rand.IntN(mergeBytes*5/4)))
		}
		index, unixMs := b.node.write("INCR", "n")
		b.counts = append(b.counts, pointInTime{index: index, unixMs: unixMs})
		b.archives[0].nextMarkAt = time.Time{}
		b.archives[0].steps()
	}
	if b.rand.IntN(8) == 0 { // The former leader archives once more.
		former := b.archives[0]
		slices.Reverse(b.archives[:])
		b.archives[0].isOff = false
		b.archives[0].steps()
		former.steps()
		former.isOff = true
		former.steps()
	}
}

// changingStore returns a store for one command. The archive runs in the middle of the first two listings, and before
// the first file is opened.
func (b *busyArchive) changingStore() Store {
	listings, hasOpened := 0, false
	return hookedStore{Store: b.store, onList: func(early []Stored) []Stored {
		listings++
		if listings > 2 {
			return early
		}
		page := early[:1+b.rand.IntN(len(early))]
		b.write()
		return append(page, slices.DeleteFunc(b.store.list(), func(s Stored) bool { return s.Name <= page[len(page)-1].Name })...)
	}, onOpen: func(string) error {
		if !hasOpened {
			hasOpened = true
			b.write()
		}
		return nil
	}}
}

// restoredCount returns the value of the key n at a point in time.
func (b *busyArchive) restoredCount(at pointInTime) int {
	p, err := selection{at: at}.plan(b.t.Context(), b.changingStore())
	if err != nil {
		b.t.Fatalf("%s: %v", at, err)
	}
	data := newState()
	if _, err := p.build(b.t.Context(), data, cluster.NewReplay(data, wal.End{})); err != nil {
		b.t.Fatalf("%s: %v", at, err)
	}
	v, err := data.ask(0, "GET", "n")
	if err != nil {
		b.t.Fatal(err)
	}
	count, err := strconv.Atoi(v.Str)
	if err != nil {
		b.t.Fatal(err)
	}
	return count
}

func TestCommandsWorkWhileAnArchiveMerges(t *testing.T) {
	tier.Medium(t)
	for seed := range uint64(tier.Size(3, 10, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := &busyArchive{t: t, rand: rand.New(rand.NewPCG(seed, 1)), node: newTestNode(t, 1, nil), store: newMemoryStore()}
			b.archives = [2]*testArchive{newArchiveIn(t, b.node, b.store), newArchiveIn(t, b.node, b.store)}
			b.write()
			b.write()
			oldest := 0 // the first element of counts within the retention period
			for range 2 {
				i := oldest + b.rand.IntN(len(b.counts)-oldest)
				for _, at := range []pointInTime{{index: b.counts[i].index}, {unixMs: b.counts[i].unixMs}} {
					if got := b.restoredCount(at); got != i+1 {
						t.Fatalf("%s has the count %d, want %d", at, got, i+1)
					}
				}
				archived := len(b.counts)
				if got := b.restoredCount(pointInTime{}); got < archived {
					t.Fatalf("the latest state has the count %d, but %d was archived before the restore", got, archived)
				}
				expectVerdict(t, b.changingStore(), CheckOptions{}, good, "keys at the end")

				c := &copier{node: b.node, to: b.changingStore()}
				if err := c.verifyEarlierFiles(t.Context(), copyAll(t, c)); err != nil || c.snapshots > 0 {
					t.Fatalf("the backup copies %d snapshots, and ends with %v", c.snapshots, err)
				}

				b.archives[0].renewSnapshot()
				oldest = len(b.counts) - 1
				since := time.UnixMilli(b.counts[oldest].unixMs)
				if _, err := prune(t.Context(), b.changingStore(), b.node.n.ClusterID, since); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestIdleArchiveFreesTheBufferOfABurst(t *testing.T) {
	const burstBytes = 100 << 10
	d := newTestNode(t, 1, nil)
	a := newArchiveIn(t, d, newMemoryStore())
	d.write("SET", "large", strings.Repeat("v", burstBytes))
	a.steps()
	for range oversizedUsesMax / 2 {
		a.steps()
	}
	if kept := cap(a.next.data); kept < burstBytes {
		t.Errorf("the buffer has %d bytes after a short pause", kept)
	}
	for range oversizedUsesMax {
		a.steps()
	}
	if kept := cap(a.next.data); kept >= burstBytes {
		t.Errorf("the buffer has %d bytes after a long pause", kept)
	}
}
