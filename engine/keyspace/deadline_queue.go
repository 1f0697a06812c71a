package keyspace

import (
	"math/bits"
	"runtime"
)

// queueMax is the number of changes that wait before a tree applies them together. Alone, each change of a large tree
// waits for one cache miss after the other, whereas the misses of a group overlap. Applying a full queue takes some
// tens of microseconds, so a reader of the tree can always do that first.
const queueMax = 32

// deadlineChange is an insertion or a removal that waits in the queue of an expiry index.
type deadlineChange struct {
	item    deadlineItem
	path    deadlinePath
	isAdded bool
}

func (d *deadlines) enqueue(c deadlineChange) {
	d.queue = append(d.queue, c)
	if len(d.queue) == queueMax {
		d.flush()
	}
}

// current returns the tree, with all changes applied (K8).
func (d *deadlines) current() *deadlineTree {
	if len(d.queue) > 0 {
		d.flush()
	}
	return &d.tree
}

// flush applies the queued changes in their order. It reads no record, so their handles need not be live.
func (d *deadlines) flush() {
	if len(d.queue) > 2 && d.tree.root != nil { // A key that is changed alone has no misses to overlap.
		d.findPaths()
	}
	for i := range d.queue {
		if c := &d.queue[i]; c.isAdded {
			d.tree.insert(c.item, c.path)
		} else {
			d.tree.remove(c.item, c.path)
		}
	}
	d.queue = d.queue[:0]
}

// findPaths sets the paths of the queued changes, and loads their nodes into the CPU cache.
func (d *deadlines) findPaths() {
	// Keys with the same time to live are inserted next to each other, into nodes that are in the cache already.
	const nearMs = 16
	var searches [queueMax]deadlineSearch
	n := 0
	for i := range d.queue {
		c := &d.queue[i]
		if c.isAdded {
			gap := c.item.ms - d.addedMs
			d.addedMs = c.item.ms
			if 0 <= gap && gap < nearMs {
				continue
			}
		}
		searches[n] = deadlineSearch{change: c, node: d.tree.root}
		n++
	}
	if n > 0 {
		searchInStep(searches[:n])
	}
}

// deadlineSearch is the state of a search for the place of a change.
type deadlineSearch struct {
	change   *deadlineChange
	node     *deadlineNode
	at, last int // the position that the search has reached in the node, and the node's last position
}

// searchInStep takes the searches from the root to their leaves. Each loop does one step of all searches, without a
// branch that depends on the items, so that the cache misses of that step overlap.
func searchInStep(searches []deadlineSearch) {
	for shift := 0; ; shift += pathBits {
		positions := 0
		for i := range searches {
			s := &searches[i]
			s.at, s.last = 0, max(s.node.n-1, 0)
			positions |= s.last
		}

		// This is a binary search for the last item that is not above the wanted item. A mask replaces the branch.
		for step := 1 << bits.Len(uint(positions)) >> 1; step > 0; step >>= 1 {
			for i := range searches {
				s := &searches[i]
				next := min(s.at+step, s.last)
				s.at += (next - s.at) & -atMost(s.node.items[next], s.change.item)
			}
		}

		for i := range searches {
			searches[i].change.path |= deadlinePath(searches[i].at) << shift
		}
		if searches[0].node.children == nil { // All leaves have the same depth.
			break
		}

		for i := range searches {
			s := &searches[i]
			s.node = s.node.children[s.at].node
		}
	}

	// The sum only serves to load the items into the CPU cache.
	sum := int64(0)
	for i := range searches { // A change shifts the items behind its place.
		s := &searches[i]
		for at := s.at + lineItems; at < s.last; at += lineItems {
			sum += s.node.items[at].ms
		}
	}
	runtime.KeepAlive(sum)
}
