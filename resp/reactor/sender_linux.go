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
	// senderBatchesMax is the maximum number of batches that the sender goroutine holds at a time, which limits their
	// output to 8 MB. The event loop sends further batches itself.
	senderBatchesMax = epollEventsMax / senderBatchSize
	// senderPatience is how long the sender may make no progress before the event loop does the sender's work. Go can
	// leave a runnable goroutine waiting for 10 ms or more while the garbage collector or background work occupies all
	// processors.
	senderPatience = 2 * time.Millisecond
)

// sender sends batches on a goroutine of its own, because the kernel's work for sending is half of the event loop's
// time under many clients. The goroutine executes run, and all other methods belong to the event loop.
type sender struct {
	writesMin int      // the minimum number of writes in a batch for which the goroutine is woken
	away      []*batch // the batches given to the goroutine whose results the event loop has not processed yet
	free      []*batch

	// queue passes batches to the goroutine. It may still contain a batch that the event loop has already sent and
	// reused. That is harmless, because the goroutine checks batch.isQueued.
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

// accepts reports whether the sender goroutine should send b instead of the event loop. It refuses b if the goroutine
// is stalled or has too many batches. A small batch is accepted only while the goroutine is awake, because sending a
// few replies takes less time than waking the goroutine.
func (s *sender) accepts(b *batch) bool {
	backlog := int(s.backlog.Load())
	isWorthwhile := len(b.writes) >= s.writesMin || backlog > 0
	hasRoom := max(backlog, len(s.away)) < senderBatchesMax
	return isWorthwhile && hasRoom && !s.isStalled()
}

// exchange queues b for the sender goroutine without blocking, and returns an empty batch for the event loop to fill
// next. REQUIRES: s.accepts(b).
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

// finish completes a batch that was queued for the sender goroutine. It sends the batch if the goroutine has not done
// so, and passes the results to the connections. It blocks only while the goroutine is sending this batch. ring is the
// event loop's io_uring, or nil.
func (s *sender) finish(b *batch, ring *ring) {
	b.mu.Lock()
	b.sendQueued(ring)
	b.mu.Unlock()
	b.settle()
	at := slices.Index(s.away, b)
	s.away = slices.Delete(s.away, at, at+1)
	s.free = append(s.free, b)
}

// collect passes the results of the batches that the sender goroutine has sent to their connections. If the goroutine
// is stalled, collect sends the queued batches itself. It never blocks. ring is the event loop's io_uring, or nil.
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

// limit caps the timeout of the event loop's next wait at senderPatience while the sender goroutine holds batches. A
// negative timeout means no timeout. The goroutine never wakes the event loop, so the loop must wake by itself, to
// take over from a stalled goroutine and to handle output that a socket has not accepted.
func (s *sender) limit(timeout time.Duration) time.Duration {
	if len(s.away) > 0 && (timeout < 0 || timeout > senderPatience) {
		return senderPatience
	}
	return timeout
}

// close stops the sender goroutine and waits for it to exit. REQUIRES: all connections are closed, so that the
// goroutine holds no batch.
func (s *sender) close() error {
	close(s.queue)
	return <-s.ended
}
