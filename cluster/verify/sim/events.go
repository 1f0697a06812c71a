package sim

import "time"

// eventQueue drives a simulation. It is a heap of events, ordered by time, and then by the order of the calls of push.
// It is written out because container/heap allocates for each event.
type eventQueue struct {
	heap []event
	seq  uint64
}

// event is a function that runs at a virtual time.
type event struct {
	at  time.Duration
	seq uint64
	run func()
}

func (e event) before(o event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// push adds an event.
func (q *eventQueue) push(at time.Duration, f func()) {
	q.seq++
	q.heap = append(q.heap, event{at, q.seq, f})
	for i := len(q.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if !q.heap[i].before(q.heap[up]) {
			return
		}
		q.heap[i], q.heap[up] = q.heap[up], q.heap[i]
		i = up
	}
}

// peek returns the next event, or nil if the queue is empty.
func (q *eventQueue) peek() *event {
	if len(q.heap) == 0 {
		return nil
	}
	return &q.heap[0]
}

// pop removes the next event. REQUIRES: the queue is not empty.
func (q *eventQueue) pop() event {
	top := q.heap[0]
	last := len(q.heap) - 1
	q.heap[0] = q.heap[last]
	q.heap[last] = event{}
	q.heap = q.heap[:last]

	// Sift the new root down until the binary heap is in order again.
	for i := 0; ; {
		least := i
		for _, k := range [2]int{2*i + 1, 2*i + 2} {
			if k < last && q.heap[k].before(q.heap[least]) {
				least = k
			}
		}
		if least == i {
			return top
		}
		q.heap[i], q.heap[least] = q.heap[least], q.heap[i]
		i = least
	}
}
