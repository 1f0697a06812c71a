package replicaof

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// stretch is one log entry that a replication connection proposes. It holds either consecutive commands from the
// source, or a control step such as the start of a full synchronization.
type stretch struct {
	engine.BatchWriter
	proposal cluster.Proposal
	link     *sourceLink

	before, after int64
	proposedAt    time.Duration
	db            int
	wantsAck      bool // the source has requested an acknowledgement (REPLCONF GETACK)

	number int                                         // the entry's position in the order of first proposals
	again  bool                                        // the entry was proposed before, and may have been applied
	encode func(b *engine.BatchWriter, began uint64)   // encodes a control step; nil for commands
	worked func(f engine.Following, index uint64) bool // reports whether the control step took effect
	done   bool                                        // the entry took effect; guarded by sourceLink.mu
}

// These constants limit the entries of replicated commands. Commands share an entry until it has stretchMax bytes. Up
// to fullStretchMax full entries may be in flight, so that a slow disk syncs them together. For smaller entries the
// limit is stretchesMax, so that more commands accumulate in the next entry.
const (
	stretchMax     = 1 << 20
	stretchesMax   = 2
	fullStretchMax = 8
	// movingStretchMax is the entry size in bytes during a database move. It is smaller, because the destination shard
	// serves its own clients meanwhile.
	movingStretchMax = 128 << 10
)

// propose proposes the queued data from the source, until the queue is empty or the limit on entries in flight is
// reached.
func (l *sourceLink) propose() {
	l.proposeAgain()
	for l.canPropose() {
		s := l.take()
		// A control step, such as the start of a copy, is encoded only now. An entry with commands is already encoded,
		// and lacks only its replication offsets.
		if s.encode != nil {
			s.Reset()
			s.encode(&s.BatchWriter, l.began)
			if l.ctx.Err() != nil { // encode has closed the connection
				return
			}
		} else {
			s.Leads(l.began, s.before, s.after, s.db)
		}
		s.SetLevel(l.f.Node.Level())
		s.proposal = cluster.Proposal{Data: s.Bytes(), Proposer: s, Large: s.Size() > 2*stretchMax}
		s.proposedAt = l.f.Clock.Now()
		l.inFlight++
		l.largeInFlight = s.proposal.Large
		l.f.Propose(&s.proposal)
	}
}

// A proposal can fail, for example when the leader dies. The entry is then proposed again, because a copy of millions
// of keys would otherwise restart. If the first proposal is applied after all, the duplicate has no effect. Entries
// that follow a failed entry have no effect either, so they are retried with it once nothing is in flight.

// againPause is the delay before a failed proposal of replicated data is retried.
const againPause = 100 * time.Millisecond

// keep saves an entry that failed or had no effect, so that it is proposed again after againPause.
func (l *sourceLink) keep(s *stretch) {
	s.again = true
	l.failed = append(l.failed, s)
	l.againAt = l.f.Clock.TurnBegan() + againPause
}

// proposeAgain moves the failed entries to the front of the queue, in their original order. It does nothing until the
// retry delay has passed and no entry is in flight.
func (l *sourceLink) proposeAgain() {
	if len(l.failed) == 0 || l.inFlight > 0 || l.f.Clock.TurnBegan() < l.againAt {
		return
	}
	slices.SortFunc(l.failed, func(a, b *stretch) int { return a.number - b.number })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.failed, l.waiting...)
	l.failed = nil
}

// Failed implements cluster.Proposer by scheduling the entry to be proposed again. If the disk is full or the entry is
// too large, Failed closes the replication connection instead.
func (s *stretch) Failed(err error) {
	l := s.link
	l.inFlight--
	l.largeInFlight = false
	if errors.Is(err, cluster.ErrNoSpace) || errors.Is(err, cluster.ErrTooBig) { // to propose it again would not help
		l.close(fmt.Errorf("the cluster did not accept the replicated data: %w", err))
		return
	}
	l.keep(s)
}

// Applied checks whether this entry of replicated data took effect when it was applied at index. If so, it records the
// progress. Otherwise it schedules a retry, or closes the connection if another connection was faster.
func (s *stretch) Applied(index uint64) {
	l := s.link
	f := s.link.f.Machine.State().Followed()
	l.inFlight--
	l.largeInFlight = false

	// Began identifies the replication attempt. An entry with commands has worked if the replicated offset has reached
	// the entry's end. A control step, which has s.encode and s.worked, brings its own test.
	isCurrent := f.Began == l.began && f.Fault == ""
	wasAppliedBefore := s.again && f.Offset > s.after
	worked := isCurrent && (f.Offset == s.after || wasAppliedBefore)
	if s.worked != nil {
		worked = s.worked(f, index)
	}

	hasOthersPending := l.inFlight > 0 || len(l.failed) > 0
	isOvertaken := s.encode == nil && f.Offset > s.before
	switch {
	case worked:
	case isCurrent && hasOthersPending && !isOvertaken:
		l.keep(s) // an entry before it has failed, or will
		return
	default:
		l.close(errOvertaken)
		return
	}

	l.began = f.Began
	if !f.Copying {
		l.applied.Store(f.Offset)
	} else if l.pausesCopy() {
		now := l.f.Clock.Now()
		l.nextAt = now + l.f.Server.PauseAfter(now-s.proposedAt)
	}
	l.done(s)
}

// canPropose reports whether the next queued entry may be proposed now. A large entry must be the only one in flight,
// because smaller entries could overtake it.
func (l *sourceLink) canPropose() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 || len(l.failed) > 0 || l.largeInFlight || l.ctx.Err() != nil {
		return false
	}
	if l.isBraked() {
		return false
	}
	if l.pausesCopy() && (l.inFlight > 0 || l.f.Clock.TurnBegan() < l.nextAt) {
		return false
	}

	size := l.waiting[0].Size()
	isLarge := size > 2*stretchMax
	switch {
	case isLarge:
		return l.inFlight == 0
	case size >= l.stretchMax:
		return l.inFlight < fullStretchMax
	default:
		return l.inFlight < stretchesMax
	}
}

// MoveInFlight returns how many of the proposals that cluster.Node.InFlight counts belong to a database move. They must
// not count against the clients' limit, because a move at full speed would block all writes of this node until its end.
func (f *Replicator) MoveInFlight() int {
	l := f.link
	if l == nil || l.from.Move == 0 || l.largeInFlight {
		return 0
	}
	return l.inFlight
}

// isBraked reports whether data from the replication source must wait because the cluster is throttling writes. The
// final phase of a database move is exempt, because little data remains and the database's clients are blocked until
// the move completes.
func (l *sourceLink) isBraked() bool {
	node := l.f.Node
	return !l.mayLeave.Load() && node.InFlight(node.DataGroup()) == cluster.WritesHeld
}

// patienceBytes is the size of the writes behind the copy of a moving database from which the copy no longer pauses.
// The pauses allow only a few megabytes per second, so the writes would overflow their buffers and restart the move.
const patienceBytes = 32 << 20

// pausesCopy reports whether the link is loading the initial copy of a database that moves from another shard, and few
// writes wait behind that copy. The copy then proceeds one entry at a time, with pauses while clients are active.
//
// The pauses protect the clients, who keep 0.85 of their normal throughput during the copy. That share falls to
// between 0.6 and 0.7 if the pauses are shortened by a third, and are skipped on nodes whose clients use only other
// shards.
func (l *sourceLink) pausesCopy() bool {
	shard, isMove := l.source.(shardSource)
	if !isMove || l.state.Load() != "sync" {
		return false
	}

	return l.counted-shard.copyEnd.Load() < patienceBytes
}

// take removes the next entry to propose from the queue, and returns it. REQUIRES: canPropose returned true.
func (l *sourceLink) take() *stretch {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.waiting[0]
	l.waiting[0] = nil
	l.waiting = l.waiting[1:]
	l.proposed++
	if !s.again {
		s.number = l.proposed
	}
	return s
}

// done records that the entry s took effect, and wakes the goroutines that wait for the entry or for queue space.
func (l *sourceLink) done(s *stretch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.done = true
	if s.encode == nil {
		l.bytes = max(l.bytes-s.Size(), 0)
	}
	l.mustAck = l.mustAck || s.wantsAck
	l.changed.Broadcast()
}
