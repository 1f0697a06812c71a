package keyspace

import (
	"math/rand/v2"
	"testing"
)

// findPaths only speeds up later changes of the tree. A wrong path would cost time but give correct results, so no
// other test would notice.
func TestFindPathsLocatesQueuedDeadlines(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var d deadlines
	for h := range handle(5000) { // 5,000 items give the tree three levels.
		d.change(r.Uint32(), 0, 0, h+1, 1+r.Int64N(1000))
	}
	tree := d.current()
	for range queueMax {
		d.queue = append(d.queue, deadlineChange{item: tree.from(r.IntN(d.n))[0]})
	}
	d.findPaths()
	for _, c := range d.queue {
		n, path := tree.root, c.path
		for ; n.children != nil; path >>= pathBits {
			n = n.children[path%(1<<pathBits)].node
		}
		if n.items[path] != c.item {
			t.Errorf("path %x leads to %v, want %v", c.path, n.items[path], c.item)
		}
	}
}
