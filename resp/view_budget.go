package resp

import (
	"io"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Frozen views keep memory alive for long reads, streamed replies and cursors. viewBudget bounds that memory.
//
// A view shares all unchanged data with the live state, so it costs only the values that were overwritten or deleted
// since it was taken. Writers never wait for a view. Instead, the oldest views are revoked when all views together
// exceed the budget.

const (
	// viewBudgetWithoutLimit is the budget without maxmemory, unless half of the data is more.
	viewBudgetWithoutLimit = 512 << 20
	// viewBudgetMin is left for views even if replies have taken all free memory.
	viewBudgetMin = 16 << 20

	// A view is blamed for a full heap if the heap has grown by viewGrowthMin, and the view is older than
	// viewGracePeriod.
	viewGrowthMin   = 32 << 20
	viewGracePeriod = time.Second
)

// viewMemory describes the memory of a node at one moment, in bytes.
type viewMemory struct {
	measuredAt time.Duration
	engine     *engine.Engine
	dataBytes  int // the accounted memory
	replyBytes int
	heapBytes  int // the live heap at the last collection, or 0 if the heap is not measured

	// The other fields apply only if the node has a memory limit.
	isLimited  bool
	freeBytes  int // the resident memory that the data leaves for replies and views
	isHeapFull bool
}

// unexplained returns the bytes of the live heap that are neither data nor replies, and that frozen views of the state
// may therefore retain. The result is never negative: a smaller heap was measured before the data grew, and a view must
// not be blamed when the next garbage collection catches up.
func (m *viewMemory) unexplained() int { return max(m.heapBytes-m.dataBytes-m.replyBytes, 0) }

// viewBudget knows the holders of views.
type viewBudget struct {
	measure func() viewMemory

	holders []*viewHolder // the oldest first
}

type viewHolder struct {
	memoryAtStart viewMemory
	giveUp        func()
	isRevoked     bool
}

// hold puts a frozen view of the state under the memory budget. If the view must go, enforce calls giveUp once, and the
// holder must then call release as soon as no goroutine reads the view. release also releases the view.
func (b *viewBudget) hold(view *engine.ReadView, giveUp func()) (release func()) {
	forget := b.track(giveUp)
	return func() {
		forget()
		view.Release()
	}
}

// track puts a frozen view of the state under the memory budget, for a holder that releases the view or passes it on by
// itself. giveUp is called at most once, if the view must go. The holder calls forget to end the tracking.
func (b *viewBudget) track(giveUp func()) (forget func()) {
	h := &viewHolder{memoryAtStart: b.measure(), giveUp: giveUp}
	b.holders = append(b.holders, h)
	return func() { b.holders = slices.DeleteFunc(b.holders, func(other *viewHolder) bool { return other == h }) }
}

// enforce revokes the oldest frozen views of the state until the memory that the remaining views retain fits the
// budget. It returns false if it has to be called again, because the effect of a revocation shows only when the holder
// has released the view.
func (b *viewBudget) enforce() (isSettled bool) {
	for len(b.holders) > 0 {
		oldest := b.holders[0]
		if oldest.isRevoked {
			return false
		}
		if !viewsExceedBudget(oldest.memoryAtStart, b.measure()) {
			break
		}
		oldest.isRevoked = true
		oldest.giveUp()
	}
	return true
}

// viewsExceedBudget reports whether the open views retain too much memory. atOldestView was measured when the oldest of
// those views was taken.
func viewsExceedBudget(atOldestView, now viewMemory) bool {
	// A view is a frozen state, which keeps overwritten data alive. The engine knows some of these bytes for certain,
	// and has only an upper bound (Possible) for the rest.
	retained := now.engine.Retained(nil)
	heapGrowth := 0
	if now.engine != atOldestView.engine { // A snapshot has replaced the state, so the view shares nothing with it.
		retained.Certain += atOldestView.dataBytes
	}
	// heapBytes is 0 if it is not measured. The unexplained part is the heap beyond the data and the replies.
	if now.heapBytes > 0 {
		heapGrowth = now.unexplained() - atOldestView.unexplained()
	}

	budget := max(now.freeBytes-now.replyBytes, viewBudgetMin)
	isHeapFull := now.isHeapFull
	if !now.isLimited {
		budget = max(viewBudgetWithoutLimit, atOldestView.dataBytes/2) + max(atOldestView.dataBytes-now.dataBytes, 0)
		isHeapFull = heapGrowth > budget+now.dataBytes
	}

	// The engine cannot tell how much of a large collection was copied, so the growth of the heap decides that.
	if retained.Certain+min(retained.Possible, max(heapGrowth-retained.Certain, 0)) > budget {
		return true
	}
	// Old versions of indexes and the working memory of suspended reads show only in the heap.
	return isHeapFull && heapGrowth > viewGrowthMin && now.measuredAt-atOldestView.measuredAt > viewGracePeriod
}

// keepView limits the memory that a snapshot retains while it is encoded, if maxmemory is set. See Replica.KeepView for
// the parameters. The caller must call release, which also releases the snapshot.
func (e *env) keepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, release func()) {
	if e.lim.maxMemory == 0 {
		return io.Discard, state.Release
	}
	progress, end := e.replica.KeepView(state, passes, giveUp)
	return progress, func() {
		end()
		state.Release()
	}
}
