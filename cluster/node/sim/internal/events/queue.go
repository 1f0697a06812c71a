// Package events has the queue that drives a simulation.
package events

import "time"

// Queue is a heap of events, ordered by time, and then by the order of the calls of
// Push. It is written out because container/heap allocates for each event.
type Queue struct {
	heap []Event
	seq  uint64
}

// Event is a function that runs at a virtual time.
type Event struct {
	At  time.Duration
	seq uint64
	Run func()
}

func (e Event) before(o Event) bool { return e.At < o.At || e.At == o.At && e.seq < o.seq }

// Push adds an event.
func (q *Queue) Push(at time.Duration, f func()) {
	q.seq++
	q.heap = append(q.heap, Event{at, q.seq, f})
	for i := len(q.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if !q.heap[i].before(q.heap[up]) {
			return
		}
		q.heap[i], q.heap[up] = q.heap[up], q.heap[i]
		i = up
	}
}

// Peek returns the next event, or nil if the queue is empty.
func (q *Queue) Peek() *Event {
	if len(q.heap) == 0 {
		return nil
	}
	return &q.heap[0]
}

// Pop removes the next event. REQUIRES: the queue is not empty.
func (q *Queue) Pop() Event {
	top := q.heap[0]
	last := len(q.heap) - 1
	q.heap[0] = q.heap[last]
	q.heap[last] = Event{}
	q.heap = q.heap[:last]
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
