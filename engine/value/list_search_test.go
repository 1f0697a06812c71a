package value

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// RemoveEqual must split the list into the same blocks as Remove does, because snapshots and MEMORY USAGE expose the
// blocks, and old logs must replay unchanged.
func TestRemoveEqualLeavesTheSameBlocksAsRemove(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	texts := []string{"1", "1", "1", "22", "abc", strings.Repeat("x", 70), strings.Repeat("y", 5000)}
	for range 400 {
		got := newList(listLimitsOf([]int{-1, 4, 16}[r.IntN(3)]))
		some := texts[:1+r.IntN(len(texts))]
		for range 1 + r.IntN(300) {
			got.Push([]byte(some[r.IntN(len(some))]), r.IntN(2) == 0)
		}
		want := got.Clone().(*List)
		text, count := []byte(some[r.IntN(len(some))]), int64(r.IntN(201)-100)*int64(r.IntN(3))
		if _, found := want.Find(text); !found {
			continue
		}
		removed, wantRemoved := got.RemoveEqual(text, count, func(int) {}), want.Remove(text, count)
		sameBlock := func(a, b *listBlock) bool { return a.n == b.n && bytes.Equal(a.buf[a.head:], b.buf[b.head:]) }
		if removed != wantRemoved || got.count != want.count || got.bytes != want.bytes ||
			!slices.EqualFunc(got.blocks(), want.blocks(), sameBlock) {
			t.Fatalf("count %d: removed %d and left %d blocks, want %d and %d", count, removed, len(got.blocks()),
				wantRemoved, len(want.blocks()))
		}
	}
}
