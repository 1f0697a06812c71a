package logtime

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// Node is the interface through which a Ticker reads the server's clocks and pending expiry times, and proposes the
// empty log entries (ticks) that make keys expire.
type Node interface {
	// Now returns the monotonic time and the wall clock time of the current turn.
	Now() (mono time.Duration, unixMs int64)
	// StateMs returns the time of the replicated state.
	StateMs() int64
	// Held returns the first deadline that may be held back, and the time up to which deadlines may be held back.
	Held() (firstMs, lastMs int64)
	// IsCached reports whether a client may have cached a key that expires by upToMs.
	IsCached(upToMs int64) bool
	// Propose proposes a tick, and calls done when the tick has been applied or has failed.
	Propose(done func(failed bool))
}

const (
	// eagerFor is how long a node keeps proposing ticks on time after a read whose keys are unknown.
	eagerFor = 10 * time.Millisecond
	// retryPause is the pause in eager ticks after a tick that has not advanced the time.
	retryPause = 100 * time.Millisecond
)

// Ticker proposes ticks, and resumes the reads that wait for them.
type Ticker struct {
	Node Node

	// offsetMs estimates the leader's clock minus this node's clock. Each applied entry gives a lower bound, and each
	// tick gives an upper bound.
	offsetMs int64
	stateMs  int64 // the time of the state when the lower bound was last taken

	proposed, ended uint32 // the numbers of the last proposed tick and of the last one that has ended
	waiting         []func()
	wakings         uint32 // how often the waiting reads have been resumed

	// While eager, the node proposes a tick as soon as any key is due, so that reads with unknown keys need not wait.
	// The node becomes eager when such reads follow each other closely.
	eagerUntil, eagerIfBefore time.Duration
	retryAt                   time.Duration
}

// Wait is the state of one read. The zero value is a read that has not waited. The numbers may wrap around.
type Wait struct {
	tick   uint32 // the first tick that was proposed after the read had arrived
	waking uint32 // the waking for which the read is registered
}

// LeaderMs converts a time of this node's wall clock to the estimated time of the leader's clock.
func (t *Ticker) LeaderMs(unixMs int64) int64 { return unixMs + t.offsetMs }

// IsOver reports whether the read has had its tick. Such a read runs even if further keys have become due, because
// those keys had not expired when the read arrived. After a failed tick, engine.Overdue limits what the read returns.
func (t *Ticker) IsOver(w Wait) bool { return w.tick != 0 && int32(t.ended-w.tick) >= 0 }

// Await makes sure that a tick is in flight, and calls resume once when the read should be tried again.
func (t *Ticker) Await(w *Wait, resume func()) {
	if w.tick == 0 {
		w.tick = t.proposed + 1
	}
	if w.waking != t.wakings+1 {
		w.waking, t.waiting = t.wakings+1, append(t.waiting, resume)
	}
	t.propose()
}

// AdmitsUnknownKeys reports whether a read that may examine any key, such as SCAN or a script, can run although a key
// is due. That is the case if the key's tick was not held back. A series of such reads thus waits only at its start.
func (t *Ticker) AdmitsUnknownKeys() bool {
	now, _ := t.Node.Now()
	isEager := now < t.eagerUntil && now >= t.retryAt
	if isEager {
		t.eagerUntil = now + eagerFor
	} else if now < t.eagerIfBefore {
		t.eagerIfBefore = turn.Never // the node becomes eager when the tick of this read has ended
	}
	return isEager
}

func (t *Ticker) propose() {
	if t.proposed != t.ended {
		return
	}
	t.proposed++
	_, proposedMs := t.Node.Now()
	before := t.Node.StateMs()
	t.Node.Propose(func(failed bool) {
		now, _ := t.Node.Now()
		if t.ended++; !failed {
			t.offsetMs = min(t.offsetMs, t.Node.StateMs()-proposedMs)
		}
		if failed || t.Node.StateMs() == before {
			t.retryAt = now + retryPause
		} else if t.eagerIfBefore == turn.Never {
			t.eagerUntil = now + eagerFor
		}
		t.eagerIfBefore = now + eagerFor
		t.wake()
	})
}

func (t *Ticker) wake() {
	waiting := t.waiting
	t.waiting, t.wakings = nil, t.wakings+1
	for _, resume := range waiting {
		resume()
	}
}

// Observe updates the estimate of the leader's clock from the time of the state and this node's wall clock.
func (t *Ticker) Observe(stateMs, unixMs int64) {
	if stateMs != t.stateMs {
		t.stateMs, t.offsetMs = stateMs, max(t.offsetMs, stateMs-unixMs)
	}
}

// Turn proposes the ticks for which no read waits: those of an eager node, and those that invalidate client-side
// caches, if hasCaches is true. It must be called in every turn, and returns when the next call is due at the latest.
func (t *Ticker) Turn(now time.Duration, hasCaches bool) time.Duration {
	if len(t.waiting) == 0 && !hasCaches && now >= t.eagerUntil {
		return turn.Never
	}
	_, unixMs := t.Node.Now()
	nowMs := t.LeaderMs(unixMs)
	switch firstMs, lastMs := t.Node.Held(); {
	case firstMs > lastMs: // Another entry has come first, or the disks have stalled.
		t.wake()
	case t.proposed != t.ended:
	case now < t.retryAt:
		return t.retryAt
	case nowMs < firstMs:
		return now + time.Duration(min(firstMs-nowMs, retryPause.Milliseconds()))*time.Millisecond
	case now < t.eagerUntil || t.Node.IsCached(min(nowMs, lastMs)):
		t.propose()
	case nowMs < lastMs:
		return now + time.Millisecond
	}
	return turn.Never
}
