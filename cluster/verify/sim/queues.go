package sim

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a producer pushes numbered jobs to a list and to a sorted set, and workers take the jobs with blocking
// pops at any node. Workers leave at any time. In most of these runs, pop-delivery is at-least-once, and each
// acknowledged job must then be written to a worker's socket or be in its queue. In the other runs, no job may reach
// two workers.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		r := w.rng("queues", 0)
		if !w.sessions || w.source != nil || r.IntN(2) == 0 {
			return nil
		}
		w.returnsPops = r.IntN(3) > 0
		x := &queues{w: w, byName: map[string]*job{}}
		x.producer = &producer{x: x, asyncClient: asyncClient{w: w, rand: w.rng("producer", 0)}}
		x.producer.of = x.producer
		for i := range 4 {
			c := &worker{x: x, asyncClient: asyncClient{w: w, rand: w.rng("worker", i)}}
			c.of = c
			c.accept = x.acceptWorker
			x.workers = append(x.workers, c)
		}
		return x
	})
}

// The queues have tags of slot ranges that move.
const jobList, jobSet = "jobs{0}", "jobs{1}"

// queues implements actor and witness.
type queues struct {
	w        *world
	producer *producer
	workers  []*worker
	jobs     []*job
	byName   map[string]*job
	isOn     bool // all nodes have been seen to use pop-delivery at-least-once, and no entry was lost since
	stopped  bool
}

// job is an element that the producer has sent.
type job struct {
	name         string
	acknowledged bool
	isProtected  bool // the job was pushed under pop-delivery at-least-once
	isCalm       bool // the job was pushed after the faults had ended
	isDoubted    bool // entries were lost since the push, so nothing is promised
	isWritten    bool // a node has written a whole reply with the job to a worker's socket
	received     int  // how often workers have read the job

	queue      string
	pushedAt   time.Duration
	receivedAt time.Duration // when a worker first read the job
}

func (x *queues) start() {
	x.producer.dropped()
	for _, c := range x.workers {
		c.dropped()
	}
}

func (x *queues) end() {
	x.stopped = true
	x.producer.hangUp()
	for _, c := range x.workers {
		c.hangUp()
	}
}

func (x *queues) cut(uint32, uint64) {
	x.isOn = false
	for _, j := range x.jobs {
		j.isDoubted = true
	}
}

// popDeliveryLevel is the first feature level at which the directive pop-delivery has an effect.
const popDeliveryLevel = 7

// keepsPops reports whether a node's engine keeps copies of popped elements.
func keepsPops(p *proc) bool {
	if p.core == nil {
		return false
	}
	settings, _ := p.core.State().Settings()
	return settings["pop-delivery"] == "at-least-once" && p.core.State().Level() >= popDeliveryLevel
}

// check waits until all copies are confirmed or returned, and then looks for lost and for repeated jobs.
func (x *queues) check() {
	w := x.w
	queued := map[string]bool{}
	isPostponed := false
	w.until("all popped jobs are confirmed or have returned", settleLimit, func() bool {
		clear(queued)
		for _, b := range w.withSessions() {
			l := w.leader(b.group)
			if l == nil || l.core.IsBehind() {
				return false
			}
			e := l.core.State()
			if e.Stats().PopCopies > 0 { // The log's time stands still after a leader whose clock was ahead.
				isPostponed = e.ClockMs() > l.instant().UnixMs+engine.ReceiptTimeoutMs
				return isPostponed
			}

			names := view(e, "LRANGE", jobList, "0", "-1") + " " + view(e, "ZRANGE", jobSet, "0", "-1")
			for name := range strings.FieldsSeq(names) {
				queued[name] = true
			}
		}
		return true
	})

	protected, repeats := 0, 0
	for _, j := range x.jobs {
		deliveries := j.received
		if queued[j.name] {
			deliveries++
		}
		repeats += max(deliveries-1, 0)

		switch {
		case j.isDoubted || isPostponed:
		case deliveries > 1 && !w.returnsPops:
			w.failf("%s is delivered twice, although pop-delivery is at-most-once", j.name)
		case deliveries > 1 && j.isCalm && !w.excuseIf(jobReturnedByMove, x.mayHaveMovedUnconfirmed(j)):
			w.failf("%s is delivered twice without any fault", j.name)
		case j.acknowledged && j.isProtected:
			protected++
			if !j.isWritten && !queued[j.name] {
				w.failf("%s is lost: it was acknowledged, and is neither written to a worker nor in its queue", j.name)
			}
		}
	}
	w.trace.add(0, "queues", "%d jobs, %d of them protected, %d repeats", len(x.jobs), protected, repeats)
}

// receiptDelayMax is how long the receipt of a pop may take without a fault.
const receiptDelayMax = 500 * time.Millisecond

// mayHaveMovedUnconfirmed reports whether a job's queue may have moved between the job's pop and its receipt. A move
// returns such a job to its queue.
func (x *queues) mayHaveMovedUnconfirmed(j *job) bool {
	return x.w.handovers.include(partBit(j.queue), j.pushedAt, j.receivedAt+receiptDelayMax)
}

// jobsIn returns the jobs in the reply to a pop.
func (x *queues) jobsIn(v respclient.Value) (jobs []*job) {
	if j := x.byName[v.Str]; j != nil {
		return []*job{j}
	}
	for _, element := range v.Elems {
		jobs = append(jobs, x.jobsIn(element)...)
	}
	return jobs
}

// workerSocket is a node's end of a worker's connection. It notes the jobs in the replies that the node writes, because
// the promise ends at the socket, whether or not the network delivers the bytes.
type workerSocket struct {
	*socket
	x       *queues
	written []byte // the beginning of an incomplete reply
}

func (x *queues) acceptWorker(s *socket) socketHandler {
	if conn := s.p.core.Accept(&workerSocket{socket: s, x: x}, resp.Standalone); conn != nil {
		return conn
	}
	return nil
}

// Write implements resp.Socket. It sometimes takes only a part, as a full send buffer does.
func (s *workerSocket) Write(p []byte) (int, error) {
	if s.x.w.calm == 0 && s.p.rand.IntN(4) == 0 {
		p = p[:len(p)/2]
	}
	n, err := s.socket.Write(p)
	s.written = append(s.written, p[:n]...)
	// A worker has one request under way, so the bytes belong to one reply.
	if v, err := respclient.ReadReply(bufio.NewReader(bytes.NewReader(s.written)), 0); err == nil {
		s.written = nil
		for _, j := range s.x.jobsIn(v) {
			j.isWritten = true
		}
	}
	return n, err
}

// producer is a client that pushes jobs, one at a time. It also switches pop-delivery on.
type producer struct {
	asyncClient
	x    *queues
	last *job // the job that awaits its reply; nil for CONFIG SET
}

func (c *producer) next() {
	x := c.x
	switch {
	case x.stopped:
		c.hangUp()
	case c.sock == nil:
		c.connect(c.next)
	case c.w.returnsPops && !keepsPops(c.p) && c.rand.IntN(4) == 0:
		c.last = nil
		c.then(giveUpAfter, c.dropped)
		c.send([]string{"CONFIG", "SET", "pop-delivery", "at-least-once"})
	default:
		c.push()
	}
}

func (c *producer) push() {
	x := c.x
	x.isOn = x.isOn || !slices.ContainsFunc(c.w.procs, func(p *proc) bool { return p.used && !keepsPops(p) })
	c.last = &job{name: fmt.Sprint("job", len(x.jobs)), isProtected: x.isOn, isCalm: c.w.calm != 0}
	x.jobs = append(x.jobs, c.last)
	x.byName[c.last.name] = c.last
	command := pick(c.rand,
		[]string{"LPUSH", jobList, c.last.name},
		[]string{"ZADD", jobSet, strconv.Itoa(len(x.jobs)), c.last.name})
	c.last.queue, c.last.pushedAt = command[1], c.w.now
	c.then(giveUpAfter, c.dropped)
	c.send(command)
}

// received implements replyHandler.
func (c *producer) received(v respclient.Value) {
	if v.IsError() {
		c.dropped()
		return
	}
	if c.last != nil {
		c.last.acknowledged = true
	}
	c.then(between(c.rand, 0, 80*time.Millisecond), c.next)
}

// dropped implements replyHandler.
func (c *producer) dropped() {
	c.hangUp()
	c.then(between(c.rand, 0, 100*time.Millisecond), c.next)
}

// worker is a client that takes jobs with blocking pops.
type worker struct {
	asyncClient
	x        *queues
	poppedAt time.Duration // when the last pop was sent
}

func (c *worker) next() {
	switch {
	case c.x.stopped:
		c.hangUp()
	case c.sock == nil:
		c.connect(c.next)
	default:
		c.pop()
	}
}

func (c *worker) pop() {
	patience := giveUpAfter
	if c.rand.IntN(8) == 0 { // The worker leaves while its pop is being committed, or while it is blocked.
		patience = between(c.rand, 0, pick(c.rand, 10*time.Millisecond, 200*time.Millisecond))
	}
	c.then(patience, c.dropped)
	c.poppedAt = c.w.now
	timeout := pick(c.rand, "0", "1")
	c.send(pick(c.rand,
		[]string{"BRPOP", jobList, timeout},
		[]string{"BLMPOP", timeout, "1", jobList, "RIGHT", "COUNT", "3"},
		[]string{"BZPOPMIN", jobSet, timeout},
		[]string{"BZMPOP", timeout, "1", jobSet, "MIN", "COUNT", "3"}))
}

// received implements replyHandler.
func (c *worker) received(v respclient.Value) {
	if v.IsError() {
		// These errors end a Celery or RQ worker, so a node closes the connection instead, unless another shard fails.
		code, _, _ := strings.Cut(v.Str, " ")
		isFatal := slices.Contains([]string{"MASTERDOWN", "UNCERTAIN", "UNBLOCKED"}, code)
		if isFatal && !c.w.excuseIf(workerSeesShardDown, c.p.hasLackedOtherShard(c.poppedAt)) {
			c.w.failf("node %d sends a worker an error that ends its process: %s", c.p.i, v.Str)
		}
		c.dropped()
		return
	}
	for _, j := range c.x.jobsIn(v) {
		if j.received == 0 {
			j.receivedAt = c.w.now
		}
		j.received++
	}
	c.then(between(c.rand, 0, 150*time.Millisecond), c.next)
}

// dropped implements replyHandler.
func (c *worker) dropped() {
	c.hangUp()
	c.then(between(c.rand, 0, 200*time.Millisecond), c.next)
}
