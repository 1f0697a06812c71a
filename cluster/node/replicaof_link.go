package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/source"
)

// sourceLink is a connection to the source of REPLICAOF, or to a shard that has the database that moves here. Its
// goroutine receives, and waits while much of that is not applied yet.
type sourceLink struct {
	f       *replicator
	addr    string
	source  Source
	from    engine.Following // at the beginning
	endOnly bool             // it does not connect, and only ends the following

	ctx       context.Context
	cancel    context.CancelCauseFunc
	databases int
	hasKeys   bool
	level     int          // the feature level of the cluster when the link began
	inPieces  bool         // the cluster's level lets a long payload go through the log in pieces
	state     atomic.Value // string: as ROLE has it
	received  atomic.Int64 // offset in the stream
	applied   atomic.Int64 // the same, as replicated; negative before the copy is complete
	until     atomic.Int64 // where the stream ends for REPLICAOF NO ONE; 0: nowhere
	grewMs    atomic.Int64 // when a turn last found that more has come, in unix milliseconds
	mayLeave  atomic.Bool  // the other shard may leave its database to this one
	enoughUp  atomic.Bool  // of the nodes here, for that
	waitsUp   atomic.Bool  // all else is ready

	stretchMax int

	settings    atomic.Value // map[string]string: the replicated settings as of the last turn
	settingsErr error        // why the primary has not reported its settings

	mu        sync.Mutex
	changed   *sync.Cond // something below, or the link is closed
	conn      SourceConn
	dialing   io.Closer
	full      bool       // it begins with a full copy
	waiting   []*stretch // to be proposed
	bytes     int        // of these, and of those on their way
	finishing bool       // REPLICAOF NO ONE was called
	mustAck   bool
	endKnown  bool // acknowledge has looked for the end

	// The loop's.
	began         uint64 // Following.Began, as this link knows it
	inFlight      int
	largeInFlight bool
	proposed      int        // how many entries
	failed        []*stretch // to be proposed again
	againAt       time.Duration
	wasUp         bool // it has received the stream
	isCounted     bool
	counted       int64 // bytes
	finishAt      time.Duration
	ackAt         time.Duration
	copyAt        time.Duration
	nextAt        time.Duration // when the next step of a copy may be proposed
}

// sourceBytesMax is how much a link may have received that is not applied.
const sourceBytesMax = 16 << 20

func newSourceLink(f *replicator, from engine.Following) *sourceLink {
	l := &sourceLink{f: f, from: from, began: from.Began, stretchMax: stretchMax}
	l.level = f.node.Level()
	l.inPieces = l.level >= engine.PiecesLevel
	l.databases = int(f.cfg.Int("databases"))
	if from.Move != 0 {
		l.stretchMax = movingStretchMax
		s := f.shardSource(l)
		l.source, l.addr = s, fmt.Sprint("shard ", s.shard)
		l.mayLeave.Store(from.MustArrive)
	} else {
		l.addr = net.JoinHostPort(from.Host, strconv.Itoa(from.Port))
		l.source = f.sources.At(l.addr)
	}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	l.changed = sync.NewCond(&l.mu)
	l.state.Store("connecting")
	l.noteSettings()
	l.applied.Store(-1)
	l.grewMs.Store(f.clock.unixMs)
	return l
}

// into returns the database here that gets what the source has in one of its own.
func (l *sourceLink) into(db int) int {
	if l.from.Move != 0 {
		return l.from.Into
	}
	return db
}

// close ends the link. Any goroutine may call it.
func (l *sourceLink) close(why error) {
	l.cancel(why)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		l.conn.Close()
	}
	if l.dialing != nil {
		l.dialing.Close()
	}
	l.changed.Broadcast()
}

// dials has close end a connection that is being made, too.
func (l *sourceLink) dials(c io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dialing = c; l.ctx.Err() != nil {
		c.Close()
	}
}

// dialMax is how long REPLICAOF NO ONE waits for a source that does not reply.
const dialMax = time.Second

// finish ends the link when it has all that the source has written so far.
func (l *sourceLink) finish(now time.Duration) {
	if !l.isFinishing() {
		l.finishAt = now
		l.mu.Lock()
		defer l.mu.Unlock()
		l.finishing = true
		l.changed.Broadcast()
	} else if now-l.finishAt >= dialMax && l.state.Load() == "connecting" && !l.endOnly {
		l.close(errors.New("the primary does not reply"))
	}
}

func (l *sourceLink) isFinishing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.finishing
}

func (l *sourceLink) status() resp.SourceLink {
	s := resp.SourceLink{Status: l.state.Load().(string), Offset: l.received.Load()}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		s.HeardMs = l.conn.HeardAt()
	}
	l.wasUp = l.wasUp || s.Status == "connected"
	return s
}

// count counts what has come since the last call.
func (l *sourceLink) count() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		bytes := l.conn.Received()
		if bytes != l.counted {
			l.grewMs.Store(l.f.clock.unixMs)
		}
		l.f.server.CountSource(bytes-l.counted, l.full && !l.isCounted, !l.full && !l.isCounted)
		l.isCounted, l.counted = true, bytes
	}
}

// serve runs the link until it ends. It runs on a goroutine of its own.
func (l *sourceLink) serve() error {
	err := l.follow()
	if cause := context.Cause(l.ctx); cause != nil {
		err = cause
	}
	l.close(err)
	return err
}

func (l *sourceLink) follow() error {
	if l.endOnly {
		return l.end()
	}
	reported := l.askSettings(settingsTimeMax) // before PSYNC, after which the primary is busy with its snapshot
	c, err := l.dial()
	if errors.Is(err, source.ErrCluster) || errors.Is(err, source.ErrOwn) {
		return l.fail(err)
	} else if err != nil {
		return err
	}
	defer c.Close()
	id, _, isFull := c.Stream()
	if isFull && l.isFinishing() {
		return l.end()
	}
	s := stream{link: l, conn: c}
	if isFull {
		l.state.Store("sync")
		l.f.sources.Go(func() { l.acknowledge(c) })
		if s.db, err = l.copy(c, reported); err == nil {
			l.connected(c)
		}
	} else if err = l.checkSettings(reported); err == nil {
		s.db = l.from.DB
		l.connected(c)
		l.f.sources.Go(func() { l.acknowledge(c) })
		if id != l.from.ID {
			err = l.continueAs(id)
		}
	}
	if err == nil {
		err = s.receive()
	}
	if err != nil || s.arrived {
		return err
	}
	if err := l.checkSettings(l.askSettings(dialMax)); err != nil {
		return err
	}
	return l.end()
}

// continueAs takes over the new ID of the source's stream, which is valid only for the offset that the link asked for.
func (l *sourceLink) continueAs(id string) error {
	return l.step(func(b *engine.BatchWriter, began uint64) {
		if l.f.node.Level() >= engine.ContinueAtLevel {
			b.ContinueAt(began, l.from.Offset, id)
		} else {
			b.ContinueAs(began, id)
		}
	}, func(f engine.Following, index uint64) bool { return f.Began == index })
}

func (l *sourceLink) dial() (SourceConn, error) {
	c, err := l.source.Dial(l.ctx, l.from.ID, l.from.Offset)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _, l.full = c.Stream()
	if l.conn = c; l.ctx.Err() != nil { // close has not seen it
		c.Close()
	}
	return c, nil
}

func (l *sourceLink) connected(c SourceConn) {
	_, offset, _ := c.Stream()
	l.received.Store(offset)
	l.applied.Store(offset)
	l.state.Store("connected")
	l.f.log.Info("replicating from the Redis primary", "source", l.addr, "offset", offset)
	l.acknowledgeNow()
}

// end makes the cluster take writes again, after all that has been received.
func (l *sourceLink) end() error {
	return l.step(func(b *engine.BatchWriter, began uint64) { b.EndFollowing(began) },
		func(f engine.Following, _ uint64) bool { return f.Began == 0 })
}

// fail ends the following for a fault that trying again does not cure, and returns it.
func (l *sourceLink) fail(fault error) error {
	err := l.step(func(b *engine.BatchWriter, began uint64) { b.StopFollowing(began, fault.Error()) },
		func(f engine.Following, _ uint64) bool { return f.Fault != "" })
	return errors.Join(fault, err)
}

// step proposes an operation of the link, and waits until it has its effect.
func (l *sourceLink) step(encode func(b *engine.BatchWriter, began uint64),
	worked func(f engine.Following, index uint64) bool) error {
	s := &stretch{link: l, encode: encode, worked: worked}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, s)
	l.wake()
	for !s.done && l.ctx.Err() == nil {
		l.f.sources.Wait(l.changed)
	}
	if s.done {
		return nil
	}
	return context.Cause(l.ctx)
}

// wake has the loop take a turn.
func (l *sourceLink) wake() { l.f.sources.Post(func() {}) }

// add adds commands, or nothing, which lead to an offset where db is selected. It waits while there is no room.
func (l *sourceLink) add(from, to int64, db int, wantsAck bool, encode func(b *engine.BatchWriter)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes > sourceBytesMax && l.ctx.Err() == nil {
		l.f.sources.Wait(l.changed)
	}
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	var s *stretch
	if n := len(l.waiting); n > 0 && l.waiting[n-1].encode == nil && !l.waiting[n-1].again &&
		l.waiting[n-1].Size() < l.stretchMax {
		s = l.waiting[n-1]
	} else {
		s = &stretch{link: l, before: from}
		s.FromSource()
		l.bytes += s.Size()
		l.waiting = append(l.waiting, s)
	}
	before := s.Size()
	if encode != nil {
		encode(&s.BatchWriter)
	}
	l.bytes += s.Size() - before
	s.after, s.db, s.wantsAck = to, db, s.wantsAck || wantsAck
	return nil
}

// waitApplied waits until all but so many bytes of what has come are applied.
func (l *sourceLink) waitApplied(but int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake()
	for l.bytes > but && l.ctx.Err() == nil {
		l.f.sources.Wait(l.changed)
	}
}

// canPropose reports whether the next entry may be on its way now. A large one must be alone, as others overtake it.
func (l *sourceLink) canPropose() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 || len(l.failed) > 0 || l.largeInFlight || l.ctx.Err() != nil {
		return false
	}
	if l.isBraked() {
		return false
	}
	if l.copiesShard() && (l.inFlight > 0 || l.f.clock.turn < l.nextAt) {
		return false
	}
	size := l.waiting[0].Size()
	return l.inFlight == 0 || size <= 2*stretchMax &&
		(l.inFlight < stretchesMax || size >= stretchMax && l.inFlight < fullStretchMax)
}

// isBraked reports whether the link has to wait like any client, because the cluster slows down writes. The end of a
// move does not wait: little is left to apply then, and the clients of the database are blocked until it has arrived.
func (l *sourceLink) isBraked() bool {
	node := l.f.node
	return !l.mayLeave.Load() && node.InFlight(node.DataGroup()) == cluster.WritesHeld
}

// copiesShard reports whether a database that moves is being loaded. That goes on in small steps, with pauses while
// clients are at work.
//
// Shorter pauses cost too much: with two thirds of the pauses, and none at a node whose clients' keys are all on other
// shards, other clients keep only 0.6 to 0.7 of their throughput instead of 0.85.
func (l *sourceLink) copiesShard() bool { return l.from.Move != 0 && l.state.Load() == "sync" }

// take returns what is to be proposed next. REQUIRES: canPropose.
func (l *sourceLink) take() *stretch {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.waiting[0]
	l.waiting[0] = nil
	l.waiting = l.waiting[1:]
	if l.proposed++; !s.again {
		s.number = l.proposed
	}
	return s
}

// done notes that an entry had its effect.
func (l *sourceLink) done(s *stretch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.done = true; s.encode == nil {
		l.bytes = max(l.bytes-s.Size(), 0)
	}
	l.mustAck = l.mustAck || s.wantsAck
	l.changed.Broadcast()
}

// acknowledgeEach is called in each turn, and acknowledges at intervals.
func (l *sourceLink) acknowledgeEach(now, interval time.Duration) {
	if now-l.ackAt >= interval {
		l.ackAt = now
		l.acknowledgeNow()
	}
}

func (l *sourceLink) acknowledgeNow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mustAck = true
	l.changed.Broadcast()
}

// acknowledge tells the source what a majority of the nodes has, in the background.
func (l *sourceLink) acknowledge(c SourceConn) {
	for {
		l.mu.Lock()
		for !l.mustAck && l.finishing == l.endKnown && l.ctx.Err() == nil {
			l.f.sources.Wait(l.changed)
		}
		findsEnd := l.finishing && !l.endKnown
		l.mustAck, l.endKnown = false, l.finishing
		l.mu.Unlock()
		if l.ctx.Err() != nil {
			return
		}
		if findsEnd {
			l.findEnd(c)
		}
		if err := c.Acknowledge(l.applied.Load()); err != nil {
			l.close(err)
			return
		}
	}
}

// finishPause is how long the source may be silent before it has sent what it had written when REPLICAOF NO ONE came.
const finishPause = 5 * time.Second

// findEnd has the stream end where the source is now. If that does not say where, the stream ends when nothing comes.
func (l *sourceLink) findEnd(c SourceConn) {
	if l.state.Load() != "connected" {
		l.close(errors.New("replication was stopped before the full synchronization was complete"))
		return
	}
	end, err := l.source.End(l.ctx)
	if err != nil {
		c.SetPatience(100 * time.Millisecond)
		return
	}
	l.until.Store(max(end, 1))
	if l.received.Load() >= end {
		c.SetPatience(0)
	} else {
		c.SetPatience(finishPause)
	}
}
