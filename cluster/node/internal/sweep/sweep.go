package sweep

import (
	"errors"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

const (
	// targetMin and targetMax bound the target time for applying a sweep, which is a log entry that removes expired
	// keys. The target is the time that the previous sweep waited for its commit, because a slow disk or network would
	// otherwise leave little time for removing keys. The freed memory is compacted in the same event loop iteration.
	targetMin, targetMax = time.Millisecond, 1800 * time.Microsecond
	// These are the minimum, initial and maximum number of keys that one sweep removes.
	sizeMin, sizeFirst, sizeMax = 16, 256, 20_000
	// retryPause is the pause after a failed proposal.
	retryPause = 100 * time.Millisecond
)

// Pacer decides when the leader proposes a sweep, which is a log entry that removes expired keys, and how many keys
// the sweep removes. Pacer implements cluster.Proposer to learn of failed proposals.
type Pacer struct {
	size     int // the number of keys that can be removed in the target time; 0 while there is no backlog
	fewest   int // the lowest number of keys with deadlines since the backlog of expired keys arose
	inFlight int // the size in keys of the sweep that is proposed but not yet applied; 0 if there is none

	proposedAt, retryAt time.Duration
	isDiskFull          bool // the last sweep was refused for lack of disk space
}

// IsDue reports whether a sweep should be proposed now.
func (p *Pacer) IsDue(now time.Duration, hasBacklog bool) bool {
	if !hasBacklog {
		p.size = 0 // forget the size, because the next backlog may take longer per key
		p.isDiskFull = false
	}
	return hasBacklog && p.inFlight == 0 && now >= p.retryAt
}

// Begin returns the size of the sweep that the caller is about to propose. expiring is the number of keys that have
// deadlines. If clients add such keys faster than sweeps remove them, sweeps grow beyond the target time, because the
// expired keys would otherwise fill the memory.
func (p *Pacer) Begin(now time.Duration, expiring int) int {
	if p.size == 0 {
		p.size = sizeFirst
		p.fewest = expiring
	}
	p.fewest = min(p.fewest, expiring)
	p.inFlight = min(p.size+expiring-p.fewest, sizeMax)
	p.proposedAt = now
	if p.isDiskFull {
		p.inFlight = sizeMax
	}
	return p.inFlight
}

// UsesReserve reports whether the next sweep must go into the space that the log reserves for a full disk. Such a
// sweep removes the maximum number of keys. Each sweep is one log entry, so many small sweeps would fill the reserved
// space. No further expiry could then be logged, and reads of keys whose TTL has passed would fail.
func (p *Pacer) UsesReserve() bool { return p.isDiskFull }

// Applied records when the pending sweep began and how long it took to apply, and adjusts the size of the next sweep
// toward the target time. took is 0 if the node has no clock, and the size then stays the same.
func (p *Pacer) Applied(began, took time.Duration) {
	if took > 0 && p.size > 0 {
		target := min(max(began-p.proposedAt, targetMin), targetMax)
		fits := int(time.Duration(p.inFlight) * target / took)
		// On a busy machine, the duration may include a preemption, so one slow sweep lowers the size only a little.
		p.size = max(min(fits, p.size+p.size/2, sizeMax), p.size-p.size/4, sizeMin)
	}
	p.inFlight = 0
	p.isDiskFull = false
}

// Failed implements cluster.Proposer. The backlog remains whatever the error is, so the sweep is tried again later.
func (p *Pacer) Failed(err error) {
	p.inFlight = 0
	p.retryAt = p.proposedAt + retryPause
	p.isDiskFull = errors.Is(err, cluster.ErrNoSpace)
}

// Timers is the part of Engine.Timers that a leader needs (engine/internal/core/expire_schedule.go).
type Timers interface {
	NextEntry() (unixMs int64, ok bool)
	Backlog() (expiring int, exists bool)
	SweepEntry(n int) []byte
}
