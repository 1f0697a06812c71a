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
// pops at any node. Workers leave at any time, and sometimes read a reply only after several seconds. In most of these
// runs, pop-delivery is at-least-once, by default or by a command, and each acknowledged job must then be written to a
// worker's socket or be in its queue. In the other runs, no job may reach two workers.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		r := w.rng("queues", 0)
		if !w.sessions || w.source != nil || r.IntN(2) == 0 {
			return nil
		}
		w.popDelivery = pick(r, "", "", "at-least-once", "at-most-once", "at-most-once")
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
	isOn     bool // all nodes have been seen to keep to at-least-once, and no entry was lost since
	stopped  bool
}

// job is an element that the producer has sent.
type job struct {
	name         string
	acknowledged bool
	isProtected  bool // the job was pushed under pop-delivery at-least-once
	isFinal      bool // the job was pushed under pop-delivery at-most-once
	isCalm       bool // the job was pushed after the faults had ended
	isDoubted    bool // entries were lost since the push, so nothing is promised
	isWritten    bool // a node has written a whole reply with the job to a worker's socket
	received     int  // how often workers have read the job

	firstWriter       *proc // the first node that has written the job to a worker's socket
	firstWriterNumber uint64
}

// hasLostItsWriter reports whether the member that has first delivered the job has left the cluster since.
func (j *job) hasLostItsWriter() bool {
	p := j.firstWriter
	return p != nil && (p.stats.Number != j.firstWriterNumber || p.isRetiredFromService() || p.removed())
}

// queueKeyspaces returns the numbers under which the queues move between shards: database 0, or their slot ranges.
func queueKeyspaces() []int {
	partOf := func(key string) int { return engine.PartOf(engine.SlotOf([]byte(key))) }
	return []int{0, partOf(jobList), partOf(jobSet)}
}

// recentPopMs is the age up to which the manual lets a pop without a receipt delay requests at a handover. The value
// includes 100 ms between the shard's decision and the time of its log entry.
const recentPopMs = 200 + 100

// latePops records the queues that have left a shard although a receipt was late. The shard should have kept them.
type latePops struct{ byKeyspace map[int]bool }

// note examines a shard's state after its latest entry. A queue is judged at the entry with which it leaves. nowMs is
// the time at the node that has applied the entry. If the log's time is ahead of that time, the node cannot see the age
// of a pop, so the earlier of the two times counts.
func (l *latePops) note(e *engine.Engine, nowMs int64) {
	if l.byKeyspace == nil {
		l.byKeyspace = map[int]bool{}
	}
	for _, number := range queueKeyspaces() {
		_, hasLeftBefore := l.byKeyspace[number]
		if e.IsHere(number) {
			delete(l.byKeyspace, number)
		} else if !hasLeftBefore {
			l.byKeyspace[number] = e.HasPopBefore(number, min(e.ClockMs(), nowMs)-recentPopMs)
		}
	}
}

// isHandoverAwaitingReceipt reports whether a shard has given up the database or slot range of a queue, and still has
// unconfirmed pops in it. At the handover, those pops must have been recent, or the log's time ahead of the clocks.
func (w *world) isHandoverAwaitingReceipt() bool {
	for _, b := range w.withSessions() {
		l := w.leader(b.group)
		if l == nil {
			continue
		}

		e := l.machines[b.group].state()
		for _, number := range queueKeyspaces() {
			if !e.IsHere(number) && len(e.UnconfirmedPops(number)) > 0 && !b.owned.latePops.byKeyspace[number] {
				return true
			}
		}
	}
	return false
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
		if !c.hasUnreadReply() {
			c.hangUp()
		}
	}
}

func (x *queues) cut(uint32, uint64) {
	x.isOn, x.w.popsAreFinal = false, false
	for _, j := range x.jobs {
		j.isDoubted = true
	}
}

// keepsPops reports whether a node's engine keeps copies of popped elements.
func keepsPops(p *proc) bool { return p.core != nil && p.core.State().PopsAtLeastOnce() }

// hasPopDelivery reports whether a node has the value of pop-delivery that this run has chosen.
func hasPopDelivery(p *proc) bool {
	if p.core == nil {
		return false
	}
	settings, _ := p.core.State().Settings()
	return settings["pop-delivery"] == p.w.popDelivery
}

// holdsAtAllNodes reports whether a condition holds at each node that the run uses.
func (x *queues) holdsAtAllNodes(condition func(*proc) bool) bool {
	return !slices.ContainsFunc(x.w.procs, func(p *proc) bool { return p.used && !condition(p) })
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
				isPostponed = e.ClockMs() > l.clusterMs()+engine.ReceiptTimeoutMs
				return isPostponed
			}

			names := view(e, "LRANGE", jobList, "0", "-1") + " " + view(e, "ZRANGE", jobSet, "0", "-1")
			for name := range strings.FieldsSeq(names) {
				queued[name] = true
			}
		}
		return true
	})

	for _, c := range x.workers {
		if c.hasUnreadReply() {
			c.Readable()
		}
		c.hangUp()
	}

	protected, repeats := 0, 0
	for _, j := range x.jobs {
		deliveries := j.received
		if queued[j.name] {
			deliveries++
		}
		repeats += max(deliveries-1, 0)

		switch {
		case j.isDoubted || isPostponed:
		case deliveries > 1 && j.isFinal:
			w.failf("%s is delivered twice, although pop-delivery is at-most-once", j.name)
		case deliveries > 1 && j.isCalm && !w.excuseIf(jobRepeatedByRemoval, deliveries == 2 && j.hasLostItsWriter()):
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

// Write implements resp.Socket. It sometimes takes only a part, as a full send buffer does. The reply to
// a slow reader always fits, because the promise for a slow reader ends before an incomplete reply does.
func (s *workerSocket) Write(p []byte) (int, error) {
	if s.x.w.calm == 0 && !s.other.deaf && s.p.rand.IntN(4) == 0 {
		p = p[:len(p)/2]
	}
	n, err := s.socket.Write(p)
	s.written = append(s.written, p[:n]...)
	// A worker has one request under way, so the bytes belong to one reply.
	if v, err := respclient.ReadReply(bufio.NewReader(bytes.NewReader(s.written)), 0); err == nil {
		s.written = nil
		for _, j := range s.x.jobsIn(v) {
			if !j.isWritten {
				j.firstWriter, j.firstWriterNumber = s.p, s.p.stats.Number
			}
			j.isWritten = true
		}
	}
	return n, err
}

// Retain and Release do nothing, because a simulated socket stays valid after Close.
func (s *workerSocket) Retain()        {}
func (s *workerSocket) Release() error { return nil }

// Unacknowledged counts the whole reply while the worker does not read, as if the reply exceeded the worker's receive
// window.
func (s *workerSocket) Unacknowledged() int {
	if !s.other.deaf {
		return 0
	}
	return s.x.w.cfg.sendBuffer - s.room()
}

// IsPeerResponding reports whether the worker still has the connection, and only its reading delays the reply.
func (s *workerSocket) IsPeerResponding() bool { return s.other.deaf && !s.other.closed }

// producer is a client that pushes jobs, one at a time. It also sets pop-delivery.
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
	case c.w.popDelivery != "" && !hasPopDelivery(c.p) && c.rand.IntN(4) == 0:
		c.last = nil
		c.then(giveUpAfter, c.dropped)
		c.send([]string{"CONFIG", "SET", "pop-delivery", c.w.popDelivery})
	default:
		c.push()
	}
}

func (c *producer) push() {
	x, w := c.x, c.w
	if w.popDelivery == "at-most-once" {
		w.popsAreFinal = w.popsAreFinal || x.holdsAtAllNodes(hasPopDelivery)
	} else {
		x.isOn = x.isOn || x.holdsAtAllNodes(keepsPops)
	}
	c.last = &job{name: fmt.Sprint("job", len(x.jobs)), isProtected: x.isOn, isFinal: w.popsAreFinal, isCalm: w.calm != 0}
	x.jobs = append(x.jobs, c.last)
	x.byName[c.last.name] = c.last
	command := pick(c.rand,
		[]string{"LPUSH", jobList, c.last.name},
		[]string{"ZADD", jobSet, strconv.Itoa(len(x.jobs)), c.last.name})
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
	if c.rand.IntN(slowReadOdds) == 0 {
		c.readLater()
	}
	c.poppedAt = c.w.now
	timeout := pick(c.rand, "0", "1")
	c.send(pick(c.rand,
		[]string{"BRPOP", jobList, timeout},
		[]string{"BLMPOP", timeout, "1", jobList, "RIGHT", "COUNT", "3"},
		[]string{"BZPOPMIN", jobSet, timeout},
		[]string{"BZMPOP", timeout, "1", jobSet, "MIN", "COUNT", "3"}))
}

// slowReadOdds is the number of pops of which one has a slow reader.
const slowReadOdds = 40

// hasUnreadReply reports whether the worker is a slow reader whose reply has arrived.
func (c *worker) hasUnreadReply() bool {
	return c.sock != nil && c.sock.deaf && len(c.sock.readable) > 0
}

// readLater makes the worker leave its next reply unread for longer than the timeout of a receipt.
func (c *worker) readLater() {
	c.sock.WantRead(false)
	c.then(engine.ReceiptTimeoutMs*time.Millisecond+between(c.rand, 200*time.Millisecond, time.Second), func() {
		c.then(giveUpAfter, c.dropped)
		if c.sock != nil {
			c.sock.WantRead(true)
		}
	})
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
		j.received++
	}
	c.then(between(c.rand, 0, 150*time.Millisecond), c.next)
}

// dropped implements replyHandler.
func (c *worker) dropped() {
	c.hangUp()
	c.then(between(c.rand, 0, 200*time.Millisecond), c.next)
}
