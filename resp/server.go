package resp

import (
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/acl"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/pubsub"
	"github.com/laurocaetano/foxtail/resp/tracking"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Instant is a moment as the loop tells it.
type Instant struct {
	Mono   time.Duration // never jumps; for durations
	UnixMs int64         // wall clock; for what people see
}

// Socket is one client's connection as the reactor offers it. Nothing blocks.
type Socket interface {
	Read(p []byte) (n int, err error)  // (0, nil): nothing now; io.EOF: the peer has finished
	Write(p []byte) (n int, err error) // n < len(p) with nil error: full
	WantRead(on bool)                  // level-triggered; on at first
	WantWrite(on bool)
	Cork(on bool)      // on: what is written may wait for CloseWrite, and leave in one packet with the end
	CloseWrite() error // sends the end of the connection; what the peer sends can still be read
	Close() error
	RemoteAddr() string
	LocalAddr() string
	SetKeepAlive(seconds int) error
}

// Replica is the server's way to the replicated log.
type Replica interface {
	// Propose takes the batch over until it calls Done or Failed of it.
	Propose(b *Batch)
	// InFlight is the number of own batches proposed and not yet applied or failed.
	InFlight() int
	// Read asks for a linearizable read. now: the engine's state is good at
	// this instant. Else the read may run when ReadsReady(ticket) was called.
	// Tickets never decrease and are never 0.
	Read() (ticket uint64, now bool)
	Status() Status
	// Places returns the same as before unless something has changed.
	Places() *Places
	// OpenSession opens a session at a node of a shard, which may be this one, with an encoded Greeting. nil: none can be reached now.
	OpenSession(shard uint32, greeting []byte, owner SocketOwner) FarSocket
	// Leader returns the number of the node that leads, 0 if it is unknown, and whether it is this one.
	Leader() (number uint64, here bool)
	// IsCutOff reports that no leader has been there for failover-hold: most nodes are missing, or this
	// one was removed.
	IsCutOff(now time.Duration) bool
	// KillScript ends the running script and undoes what it has done. It returns false if there is none.
	KillScript() (running bool)
	// Operator is nil as long as the node is not part of its cluster.
	Operator() Operator
	// Shutdown begins the end of the process. now: it does not wait for other nodes.
	Shutdown(now bool)
	// AbortShutdown ends a shutdown that waits for other nodes. The error says why it can't.
	AbortShutdown() error
}

// Refusal is an error for Batch.Failed that is the reply to the clients. The batch is not applied.
type Refusal engine.Error

func (r Refusal) Error() string { return string(r) }

// The other errors for Batch.Failed.
var (
	ErrDropped   = errors.New("surely not applied")
	ErrUncertain = errors.New("may have been applied")
)

const (
	errMasterDown engine.Error = "MASTERDOWN Link with MASTER is down: no leader was found in time, the command was not applied"
	errUncertain  engine.Error = "UNCERTAIN the write may have been applied"
	errLoading    engine.Error = "LOADING Redis is loading the dataset in memory"
	errOOM        engine.Error = "OOM command not allowed when used memory > 'maxmemory'."
	errNoAuth     engine.Error = "NOAUTH Authentication required."
	errMaxClients engine.Error = "ERR max number of clients reached"
)

// Limits of a turn and of a connection.
const (
	batchesInFlight = 2
	batchMaxDefault = 1 << 20   // see Options.BatchMax
	unsentParseMax  = 1 << 20   // more unsent replies stop the parsing of a connection
	unsentReadMax   = 256 << 10 // more unsent replies stop its reading
	queueSizeMax    = 1 << 20   // more bytes of waiting requests stop its parsing
	inputSizeKept   = 64 << 10  // a larger input buffer is given up once it is empty
	writeSizeMax    = 512 << 10 // written to a connection in one turn
	freeBatches     = 4
)

// Options are what a server is made of.
type Options struct {
	Config  *config.Config
	Engine  func() *engine.Engine // the current one; may be swapped between turns
	Replica Replica
	Log     *slog.Logger
	Rand    *rand.Rand           // nil: a fixed seed
	Clock   func() time.Duration // monotonic, for measuring commands only; nil: they are not timed
	Now     Instant              // the start
	Version string               // foxtail_version
	// Multiplexing is how the sockets are served, for INFO; "": go.
	Multiplexing string
	// Broadcast sends a message to all other nodes, whose Deliver gets it at most
	// once, those of one node in order. data is valid during the call. nil: there are none.
	Broadcast func(data []byte)
	// SendTo is Broadcast to one node. It returns false if that can't be reached. nil: there are none.
	SendTo func(node uint64, data []byte) bool
	// BatchMax is the most bytes that operations of several clients, or several of one,
	// have in a batch. A larger operation gets a batch of its own. 0: 1 MiB.
	BatchMax int
	// Background runs work on another goroutine, and done in a turn after it. nil:
	// there is none, and everything is done on the loop.
	Background func(work, done func())
	// Wait is how that goroutine waits for a condition; nil: as any.
	Wait   func(*sync.Cond)
	Shards Shards // nil: there is one only
}

// Server is the session layer of one node.
type Server struct {
	env

	version string
	runID   string

	multiplexing string

	scratch       *wire.Scratch
	table         *table
	renames       *renames
	history       history
	users         acl.Users
	followedUsers followedUsers
	aclLog        acl.Log
	knownRule     engine.ACLKnown // for rules about commands
	pubsub        pubsub.Hub
	sentinel      sentinel

	reached       bool          // a node must be told all subscriptions
	evicting      bool          // an eviction is proposed
	isFull        bool          // writes that need memory are refused
	container     int           // bytes of the smallest container that a node runs in; 0: none has a limit
	usedAt        time.Duration // when the other nodes are told which keys were read
	pendingPushes pendingPushes

	tracking    *tracking.Table
	caller      *Conn   // of the operation being applied or of the script of a read; nil: another node's, or none
	reader      *Conn   // the same, if what its script reads is to be tracked
	monitors    []*Conn // MONITOR
	monitorLine []byte  // scratch
	fed         []*Conn // replicas of Redis
	feedWishAt  time.Duration
	feedAsked   feedAsked
	feedAskedAt time.Duration
	save        saving

	backgroundReads backgroundReads

	followedSettings uint64 // index of their last change
	source           followedSource
	common           common

	subscribedTo *engine.Engine // whose events subscribeToEngine has asked for

	castBuffer []byte
	questions  questions // to other nodes

	ids ids
	blockedCalls

	misplaced bool // the operation just run has done nothing, as its database is elsewhere
	quiet     quietReply

	batchMax int      // Options.BatchMax
	sealed   []*Batch // to be proposed before batch
	batch    *Batch   // being gathered
	free     []*Batch
	retired  []*Batch // applied or failed this turn; free after it
	acks     acks
	promises promises

	waiting     []readWaiter // reads by ascending ticket
	readyTicket uint64       // reads with a ticket up to this one may run

	loading  bool
	imports  userImport
	upToDate upToDate
	start    nodeStart
	leaving  leaving
	pause    pause
	busy     busy

	nextSweep time.Duration

	argScratch   [][]byte        // arguments of the waiting read being run
	prefetchKeys [][]byte        // of prefetch
	queued       []engine.Queued // the transaction being encoded
	clients      clients
	meter        meter
	layout       layout
	farRetries   farRetries
}

type readWaiter struct {
	ticket uint64
	conn   *Conn
}

// NewServer returns a server without connections. It fails if a command's name
// is taken twice.
func NewServer(opt Options) (*Server, error) {
	t, err := newTable()
	if err != nil {
		return nil, err
	}
	s := &Server{
		env: newEnv(&opt), version: opt.Version, multiplexing: opt.Multiplexing,
		table: t, blockedCalls: blockedCalls{blocked: map[uint64]*blockedCall{}},
	}
	if s.sentinel.table, err = t.sentinelTable(); err != nil {
		return nil, err
	}
	if s.batchMax = opt.BatchMax; s.batchMax == 0 {
		s.batchMax = batchMaxDefault
	}
	if s.renames, err = newRenames(t, s.cfg.Words("rename-command")); err != nil {
		return nil, err
	}
	s.runID = hexID(s.rand)
	s.initParts(&opt)
	s.scratch = wire.NewScratch(wire.DefaultLimits)
	s.quiet = quietReply{engine.Discard, s}
	s.tracking = tracking.NewTable(s.clients.invalidationReceiver, func(key string) { s.pendingPushes.add(pendingPush{kind: pushEvicted}, []byte(key), nil) })
	s.users.Engine = s.engine
	s.knownRule = acl.KnownRules(func(name string) *engine.Command {
		if cmd := s.table.named([]byte(name)); cmd != nil {
			return cmd.row
		}
		return nil
	})
	s.followConfig()
	s.batch = s.newBatch()
	s.prefetchKeys = make([][]byte, 0, engine.PrefetchMax)
	s.nextSweep = opt.Now.Mono
	if s.aclPath() != "" {
		if s.imports.lines, err = s.readACLFile(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// initParts gives each part what it needs. Their turns come in this order.
func (s *Server) initParts(opt *Options) {
	e := &s.env
	s.peers.onMessage(castUsed, s.deliverUsed)
	s.peers.onMessage(castSubscriptions, s.peers.others.Learn)
	s.peers.onMessage(castSource, s.deliverSource)
	s.peers.onMessage(castCommon, s.deliverCommon)
	s.ids.init(e)
	s.acks.init(e)
	s.questions.init(e, s.answer)
	s.clients.init(e)
	s.meter = meter{env: e, table: s.table, ids: &s.ids}
	s.layout = layout{env: e, shards: opt.Shards, places: &Places{}}
	s.pause.init(e, &s.clients)
	s.sentinel.init(e, &s.layout)
	s.leaving.init(e, &s.clients, &s.ids)
	s.farRetries.init(e)
	s.save.env = e
}

// Begin begins a turn at a time.
func (s *Server) Begin(now Instant) {
	s.now = now
	s.followPlaces()
	s.stats.Sample(now.Mono)
	s.meter.waits.Begin(now.Mono)
	if s.engine() != s.subscribedTo {
		s.subscribeToEngine()
	}
	s.followUsers()
	s.followSettings()
	s.followSource()
	s.followMemory()
}

// ProposeBatch proposes what the turn gathered, unless enough is in flight: then the
// batch keeps growing. Batches need no timer and no minimum size, since they grow by
// themselves with the time an entry takes.
func (s *Server) ProposeBatch() {
	for len(s.sealed) > 0 && s.replica.InFlight() < batchesInFlight {
		b := s.sealed[0]
		s.sealed[0] = nil
		s.sealed = s.sealed[1:]
		s.stats.Batches++
		s.replica.Propose(b)
	}
	if s.replica.InFlight() >= batchesInFlight {
		return
	}
	s.retryEnds()
	s.importUsers()
	s.catchUp()
	s.followStart()
	s.renew()
	s.keepPromises()
	if s.batch.Len() == 0 && !s.batch.renews && s.batch.keeps == 0 {
		return
	}
	b := s.batch
	s.batch = s.newBatch()
	s.stats.Batches++
	s.replica.Propose(b)
}

// isThrottling reports whether clients are not read for now: their writes would only pile
// up in a batch that can't be proposed yet.
func (s *Server) isThrottling() bool {
	return !s.busy.on && (s.batch.Size() > s.batchMax/4*3 || len(s.sealed) > 0)
}

// closeBatch lets nothing more into the batch.
func (s *Server) closeBatch() {
	if s.batch.Len() > 0 {
		s.sealed = append(s.sealed, s.batch)
		s.batch = s.newBatch()
	}
}

// ClientsWaiting reports whether a client waits for writes of others: it blocks, subscribes,
// tracks or monitors.
func (s *Server) ClientsWaiting() bool {
	return len(s.blocked) > 0 || len(s.fed) > 0 || s.pubsub.Clients() > 0 || s.tracking.Clients() > 0 || len(s.monitors) > 0
}

// ReadsReady tells that reads with a ticket up to this one may run.
func (s *Server) ReadsReady(ticket uint64) {
	s.readyTicket = max(s.readyTicket, ticket)
	s.endReads(ticket, func(*Conn) {})
	s.caughtUp(ticket, false)
}

// ReadsFailed tells that reads with a ticket up to this one will not become possible.
func (s *Server) ReadsFailed(ticket uint64) {
	s.endReads(ticket, func(c *Conn) { c.queue.failReads(ticket, errMasterDown) })
	s.caughtUp(ticket, true)
}

// endReads has the queues go on in which reads wait for a ticket up to this one.
func (s *Server) endReads(ticket uint64, mark func(c *Conn)) {
	n := 0
	for ; n < len(s.waiting) && s.waiting[n].ticket <= ticket; n++ {
		if c := s.waiting[n].conn; !c.closed {
			mark(c)
			c.drain()
			c.queueFlush()
		}
	}
	left := copy(s.waiting, s.waiting[n:])
	clear(s.waiting[left:])
	s.waiting = s.waiting[:left]
}

// wait has the connection's queue go on when a ticket is ready. The reads of a pipeline have the
// same one.
func (s *Server) wait(ticket uint64, c *Conn) {
	if n := len(s.waiting); n == 0 || s.waiting[n-1] != (readWaiter{ticket, c}) {
		s.waiting = append(s.waiting, readWaiter{ticket, c})
	}
}

// Flush ends the turn: connections go on as far as they can, every one with replies gets one
// write, periodic work is done. wake is the Mono time of the next turn that the server needs by
// itself.
func (s *Server) Flush(now Instant) (wake time.Duration) {
	s.now = now
	s.followUsers()
	s.followSettings()
	s.followSource()
	s.followMemory()
	s.recycle()
	s.clients.process()
	s.tracking.Broadcast()
	s.flushing.Run(now.Mono)
	wake = s.periodic()
	s.clients.flush()
	s.meter.endWaits()

	s.tellSubscriptions()
	s.tellUsed()
	wake = min(wake, s.flushing.Due())
	if (s.imports.pending && !s.imports.proposed || s.isStartDue()) && s.replica.InFlight() < batchesInFlight {
		wake = min(wake, max(now.Mono, s.retryAt))
	}
	if len(s.clients.flushQueue) > 0 && !s.isThrottling() ||
		(s.batch.Len() > 0 || len(s.sealed) > 0 || s.mustRenew() || s.mustKeepPromises()) && s.replica.InFlight() < batchesInFlight {
		return now.Mono
	}
	return wake
}

// periodic does what is due by time.
func (s *Server) periodic() (wake time.Duration) {
	wake = math.MaxInt64
	wake = min(wake, s.endPatience(), s.feedAll(), s.followCommon())
	if s.retryAt > s.now.Mono {
		wake = min(wake, s.retryAt)
	}
	if s.now.Mono >= s.nextSweep {
		s.followContainers() // also without clients: the leader evicts what those of other nodes add
		st := s.replica.Status()
		s.history.follow(s.now, &st, s.isFull, s.replica.Operator())

		s.nextSweep = s.now.Mono + time.Second
	}
	wake = min(wake, s.takeSample())
	return wake
}

// recycle keeps some of the batches that are done for the next ones.
func (s *Server) recycle() {
	for i, b := range s.retired {
		s.retired[i] = nil
		if len(s.free) < freeBatches && !b.large {
			b.reset()
			s.free = append(s.free, b)
		}
	}
	s.retired = s.retired[:0]
}

func hexID(r *rand.Rand) string {
	const digits = "0123456789abcdef"
	id := make([]byte, 40)
	for i := range id {
		id[i] = digits[r.IntN(16)]
	}
	return string(id)
}
