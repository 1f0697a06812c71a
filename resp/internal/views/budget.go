// Package views bounds the memory that frozen views keep alive for long reads, streamed replies and cursors.
//
// A view shares all unchanged data with the live state, so it costs only the values that were overwritten or deleted
// since it was taken. Writers never wait for a view. Instead, the oldest views are revoked when all views together
// exceed the budget. Only the event loop may use the package.
package views

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

const (
	// unlimitedRoom is the budget without maxmemory, unless half of the data is more.
	unlimitedRoom = 512 << 20
	// roomMin is left for views even if replies have taken all free memory.
	roomMin = 16 << 20

	// A view is blamed for a full heap if the heap has grown by growthMin, and the view is older than gracePeriod.
	growthMin   = 32 << 20
	gracePeriod = time.Second
)

// Memory describes the memory of a node at one moment, in bytes.
type Memory struct {
	Now     time.Duration
	Engine  *engine.Engine
	Data    int // the accounted memory
	Replies int
	Heap    int // the live heap at the last collection, or 0 if the heap is not measured

	// The other fields apply only if the node has a memory limit.
	IsLimited  bool
	Free       int // the resident memory that the data leaves for replies and views
	IsHeapFull bool
}

// unexplained returns the heap beyond the data and the replies. A smaller heap was measured before the data grew, and
// a view must not be blamed when the next collection catches up.
func (m *Memory) unexplained() int { return max(m.Heap-m.Data-m.Replies, 0) }

// Budget knows the holders of views.
type Budget struct {
	Measure func() Memory

	holders []*holder // the oldest first
}

type holder struct {
	began     Memory
	giveUp    func()
	isRevoked bool
}

// Hold puts a view under the budget. Enforce calls giveUp at most once, and the holder must then call release as soon
// as no goroutine reads the view. release also releases the view.
func (b *Budget) Hold(view *engine.ReadView, giveUp func()) (release func()) {
	forget := b.Watch(giveUp)
	return func() {
		forget()
		view.Release()
	}
}

// Watch is Hold for a holder that releases its view, or passes the view on, by itself.
func (b *Budget) Watch(giveUp func()) (forget func()) {
	h := &holder{began: b.Measure(), giveUp: giveUp}
	b.holders = append(b.holders, h)
	return func() { b.holders = slices.DeleteFunc(b.holders, func(other *holder) bool { return other == h }) }
}

// Enforce revokes the oldest views until the rest fits. It returns false if it has to be called again, because the
// effect of a revocation shows only when the holder has released the view.
func (b *Budget) Enforce() (isSettled bool) {
	for len(b.holders) > 0 {
		oldest := b.holders[0]
		if oldest.isRevoked {
			return false
		}
		if !isExceeded(oldest.began, b.Measure()) {
			break
		}
		oldest.isRevoked = true
		oldest.giveUp()
	}
	return true
}

// isExceeded reports whether the views take too much memory now, if the oldest one was taken at began.
func isExceeded(began, now Memory) bool {
	retained := now.Engine.Retained(nil)
	growth := 0
	if now.Engine != began.Engine { // A snapshot has replaced the state, so the view shares nothing with it.
		retained.Certain += began.Data
	}
	if now.Heap > 0 {
		growth = now.unexplained() - began.unexplained()
	}
	room := max(now.Free-now.Replies, roomMin)
	isHeapFull := now.IsHeapFull
	if !now.IsLimited {
		room = max(unlimitedRoom, began.Data/2) + max(began.Data-now.Data, 0)
		isHeapFull = growth > room+now.Data
	}
	// The engine cannot tell how much of a large collection was copied, so the growth of the heap decides that.
	if retained.Certain+min(retained.Possible, max(growth-retained.Certain, 0)) > room {
		return true
	}
	// Old versions of indexes and the working memory of suspended reads show only in the heap.
	return isHeapFull && growth > growthMin && now.Now-began.Now > gracePeriod
}
