package reactor

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	// senderBatchSize is the number of writes at which a batch goes to the sender before the next Wait. Small batches
	// let the sender start early, and shorten the event loop's wait for a batch that is being sent.
	senderBatchSize = 32
	// senderBatchesMax limits the batches that are handed over at a time, and thereby their output to 8 MB. The event
	// loop sends further batches itself.
	senderBatchesMax = epollEventsMax / senderBatchSize
	// senderPatience is how long the sender may make no progress before the event loop does the sender's work. Go can
	// leave a runnable goroutine waiting for 10 ms or more while the garbage collector or background work occupies all
	// processors.
	senderPatience = 2 * time.Millisecond
)

// sender sends batches on a goroutine of its own, because the kernel's work for sending is half of the event loop's
// time under many clients. The goroutine executes run, and all other methods belong to the event loop.
type sender struct {
	writesMin int      // the smallest batch that is worth waking the goroutine
	away      []*batch // handed over and not yet settled
	free      []*batch

	// queue may still name a batch that the event loop has sent and reused. batch.isQueued makes that harmless.
	queue    chan *batch
	backlog  atomic.Int32 // the elements of queue that the goroutine has not finished
	activeAt atomic.Int64 // the clock's value when the goroutine was woken or last finished a batch
	clock    func() time.Duration
	ended    chan error
}

func newSender(writesMin int) *sender {
	began := time.Now()
	return &sender{
		writesMin: writesMin, queue: make(chan *batch, senderBatchesMax), ended: make(chan error, 1),
		clock: func() time.Duration { return time.Since(began) },
	}
}

func (p *epoll) useSender(writesMin int) (err error) {
	if p.gather.sender != nil {
		return nil
	}
	var own *ring // A ring serves one goroutine at a time.
	if p.gather.ring != nil {
		if own, err = newRing(); err != nil {
			return err
		}
	}
	p.gather.sender = newSender(writesMin)
	go p.gather.sender.run(own)
	return nil
}

// run sends the queued batches until close is called. It owns ring, which may be nil.
func (s *sender) run(ring *ring) {
	defer close(s.ended)
	for b := range s.queue {
		b.mu.Lock()
		b.sendQueued(ring)
		b.mu.Unlock()
		s.activeAt.Store(int64(s.clock()))
		s.backlog.Add(-1)
	}
	if ring != nil {
		s.ended <- ring.close()
	}
}

// isStalled reports whether the goroutine has work, but has made no progress for senderPatience.
func (s *sender) isStalled() bool {
	return s.backlog.Load() > 0 && s.clock()-time.Duration(s.activeAt.Load()) >= senderPatience
}

// accepts reports whether b should be handed over. A few replies leave sooner if the event loop sends them than if it
// wakes the goroutine, so a small batch is accepted only while the goroutine is awake.
func (s *sender) accepts(b *batch) bool {
	backlog := int(s.backlog.Load())
	return (len(b.writes) >= s.writesMin || backlog > 0) && max(backlog, len(s.away)) < senderBatchesMax &&
		!s.isStalled()
}

// exchange hands b over without blocking, and returns an empty batch. REQUIRES: s.accepts(b).
func (s *sender) exchange(b *batch) (empty *batch) {
	b.mu.Lock()
	b.isQueued = true
	b.mu.Unlock()
	s.away = append(s.away, b)
	if s.backlog.Add(1) == 1 {
		s.activeAt.Store(int64(s.clock()))
	}
	s.queue <- b
	if last := len(s.free) - 1; last >= 0 {
		empty, s.free = s.free[last], s.free[:last]
		return empty
	}
	return new(batch)
}

// finish sends and settles a batch that was handed over. It waits only if the goroutine is sending that very batch.
// ring is the event loop's.
func (s *sender) finish(b *batch, ring *ring) {
	b.mu.Lock()
	b.sendQueued(ring)
	b.mu.Unlock()
	b.settle()
	at := slices.Index(s.away, b)
	s.away, s.free = slices.Delete(s.away, at, at+1), append(s.free, b)
}

// collect settles the batches that have been sent, and also sends those that wait for a stalled goroutine. It never
// waits. ring is the event loop's.
func (s *sender) collect(ring *ring) {
	s.away = slices.DeleteFunc(s.away, func(b *batch) bool {
		if !b.mu.TryLock() {
			return false
		}
		defer b.mu.Unlock()
		if b.isQueued && !s.isStalled() {
			return false
		}
		b.sendQueued(ring)
		b.settle()
		s.free = append(s.free, b)
		return true
	})
}

// limit shortens the timeout of a wait (negative for none) while batches are away. The goroutine never wakes the event
// loop, so the loop must return to collect: for a stalled goroutine, and for output that a socket has not accepted.
func (s *sender) limit(timeout time.Duration) time.Duration {
	if len(s.away) > 0 && (timeout < 0 || timeout > senderPatience) {
		return senderPatience
	}
	return timeout
}

// close ends the goroutine and waits for it. REQUIRES: all connections are closed, so that no batch is away.
func (s *sender) close() error {
	close(s.queue)
	return <-s.ended
}
