package search

import "sync"

var freeQueues = sync.Pool{New: func() any { return new(pageQueue) }}

// pageQueue is a min-heap of document pages, ordered by queuedPage.head.
type pageQueue struct{ pages []queuedPage }

type queuedPage struct {
	head uint64 // the abbreviated sort key of the page's best possible hit
	part int32
	page uint32
}

// order makes a heap of the pages.
func (q *pageQueue) order() {
	for i := len(q.pages)/2 - 1; i >= 0; i-- {
		q.sink(i, q.pages[i])
	}
}

func (q *pageQueue) pop() queuedPage {
	top, last := q.pages[0], q.pages[len(q.pages)-1]
	if q.pages = q.pages[:len(q.pages)-1]; len(q.pages) > 0 {
		q.sink(0, last)
	}
	return top
}

// sink stores p at heap position i and sifts it down to restore the heap order.
func (q *pageQueue) sink(i int, p queuedPage) {
	heap := q.pages
	for child := 2*i + 1; child < len(heap); child = 2*i + 1 {
		if child+1 < len(heap) {
			child += int(bit(heap[child+1].head < heap[child].head))
		}
		if heap[child].head >= p.head {
			break
		}
		heap[i], i = heap[child], child
	}
	heap[i] = p
}
