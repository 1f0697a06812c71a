package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// source simulates a Redis primary from which the cluster replicates (REPLICAOF). The primary takes writes, breaks its
// connections, and restarts with a new replication history. Each node's data must equal the primary's data at the same
// replication offset, which shows that every command was applied once and in order.
type source struct {
	w    *world
	rand *rand.Rand

	data    *engine.Engine
	entries uint64
	db      int    // database currently selected in the replication stream
	written int    // number of commands generated so far
	expires []name // keys with a deadline, which only the source removes

	id      string
	history int            // number of the current replication history; each restart begins a new history
	known   map[string]int // history number of each replication ID
	stream  []sent         // replication backlog
	offset  int64          // replication offset at the end of the backlog
	states  map[place]string
	conns   []*sourceConn
	stalled time.Duration // no new command is delivered before this time
	quiet   bool          // the primary takes no more random writes
	steady  bool          // the primary gets no more faults
}

type name struct {
	db  int
	key string
}

// place identifies a replication offset within one replication history of the simulated primary.
type place struct {
	history int
	offset  int64
}

// sent is one command in the replication stream.
type sent struct {
	args [][]byte
	end  int64 // replication offset after the command
	at   time.Duration
}

func newSource(w *world) *source {
	s := &source{w: w, rand: w.rng("source", 0), data: engine.New(engine.DefaultOptions()), known: map[string]int{}, states: map[place]string{}}
	s.begin()
	return s
}

// begin starts a new replication history with a new ID and an empty backlog, as after a restart of Redis.
func (s *source) begin() {
	s.history++
	s.stream = nil
	s.offset = s.rand.Int64N(1000)
	s.rename()
	s.note()
}

func (s *source) rename() {
	s.id = fmt.Sprintf("%016x%024x", s.rand.Uint64(), 0)
	s.known[s.id] = s.history
}

func (s *source) start() {
	s.w.after(between(s.rand, 0, 20*time.Millisecond), s.write)
	s.w.after(between(s.rand, 0, time.Second), s.fault)
}

// write makes a burst of random writes at the primary, and schedules the next burst.
func (s *source) write() {
	if s.quiet {
		return
	}
	for range pick(s.rand, 1, 1, 1, 3, 20) {
		if db := s.rand.IntN(2); db != s.db {
			s.db = db
			s.send([]string{"SELECT", strconv.Itoa(db)})
		}
		if s.rand.IntN(6) == 0 {
			all := [][]string{{"MULTI"}}
			for range 1 + s.rand.IntN(4) {
				all = append(all, s.command())
			}
			s.send(append(all, []string{"EXEC"})...)
		} else {
			s.send(s.command())
		}
	}
	s.w.after(between(s.rand, 0, pick(s.rand, 2*time.Millisecond, 40*time.Millisecond)), s.write)
}

// command returns a random write, chosen so that a lost, duplicated or reordered command changes the data.
func (s *source) command() []string {
	s.written++
	number := strconv.Itoa(s.written)
	switch s.rand.IntN(10) {
	case 0:
		return []string{"LTRIM", "source:list", "-9", "-1"}
	case 1:
		return []string{"SET", "source:text", number}
	case 2:
		return []string{"DEL", pick(s.rand, "source:text", "source:list")}
	case 3:
		return []string{"PUBLISH", "source", number}
	case 4:
		k := name{s.db, "volatile:" + number}
		s.expires = append(s.expires, k)
		return []string{"SET", k.key, strings.Repeat("x", s.rand.IntN(2000)), "PXAT", strconv.FormatInt(epochMs+(s.w.now+between(s.rand, 0, time.Second)).Milliseconds(), 10)}
	case 5:
		return []string{"INCR", "source:count"}
	case 6:
		return []string{"APPEND", "source:text", "," + number}
	}
	return []string{"RPUSH", "source:list", number}
}

// send applies the commands to the primary as one atomic unit, and sends them to the replicas.
func (s *source) send(commands ...[]string) {
	for _, words := range commands {
		args := make([][]byte, len(words))
		for i, w := range words {
			args[i] = []byte(w)
		}
		if cmd := engine.Lookup(args[0]); cmd != nil && cmd.Flags&engine.Write != 0 {
			s.apply(args)
		}
		s.offset += int64(len(respclient.AppendCommand(nil, words...)))
		c := sent{args: args, end: s.offset}
		s.stream = append(s.stream, c)
		for _, conn := range s.conns {
			conn.deliver(c)
		}
	}
	s.note()
}

func (s *source) apply(args [][]byte) {
	var b engine.BatchWriter
	b.Command(s.db, args)
	s.entries++
	if err := s.data.Apply(engine.Entry{Index: s.entries, Term: 1, UnixMs: epochMs, Seed: 1, Data: b.Bytes()}, foreign{}); err != nil {
		s.w.failf("the source: %v", err)
	}
}

func (s *source) note() { s.states[place{s.history, s.offset}] = contents(s.data) }

// contents returns, as text, an engine's values of the keys that the simulated primary writes, except keys with a TTL.
func contents(e *engine.Engine) string {
	var out answer
	for db := range 2 {
		for _, words := range [][]string{{"GET", "source:count"}, {"GET", "source:text"}, {"LRANGE", "source:list", "0", "-1"}} {
			args := [][]byte{[]byte(words[0]), []byte(words[1])}
			for _, w := range words[2:] {
				args = append(args, []byte(w))
			}
			e.View(db, engine.Lookup(args[0]), args, 0, &out, 0)
		}
	}
	return out.take()
}

// fault injects one random fault at the primary, and schedules the next fault.
func (s *source) fault() {
	if s.steady {
		return
	}
	s.w.after(between(s.rand, 0, pick(s.rand, 200*time.Millisecond, 2*time.Second)), s.fault)
	what := pick(s.rand, "break", "break", "break", "stall", "forget", "rename", "restart")
	s.w.trace.add(0, "source", "%s", what)
	switch what {
	case "stall":
		s.stalled = s.w.now + between(s.rand, 0, time.Second)
		return
	case "forget": // the backlog is trimmed
		s.stream = s.stream[s.rand.IntN(len(s.stream)+1):]
	case "rename": // a failover continues the history under a new replication ID
		s.rename()
	case "restart":
		s.begin()
	}
	s.breakConns()
}

// breakConns breaks all replication connections. A random prefix of the commands in flight still arrives.
func (s *source) breakConns() {
	for _, c := range s.conns {
		c.arriving = c.arriving[:s.rand.IntN(len(c.arriving)+1)]
		c.broken = true
		c.p.wakeTasks()
	}
	s.conns = nil
}

// isFollowed reports whether the cluster is connected to the primary, and has applied the whole replication stream.
func (s *source) isFollowed() bool {
	for _, p := range s.w.procs {
		if p.core != nil && !p.core.IsBehind() {
			f := p.core.State().Following()
			return len(s.conns) > 0 && f.ID == s.id && f.Offset == s.offset
		}
	}
	return false
}

// stop makes the primary's final writes, and deletes its keys that have a TTL.
func (s *source) stop() {
	for range 20 {
		s.send(s.command())
	}
	for _, k := range s.expires {
		if k.db != s.db {
			s.db = k.db
			s.send([]string{"SELECT", strconv.Itoa(k.db)})
		}
		s.send([]string{"DEL", k.key})
	}
}

// compare fails the run unless the node's replicated keys equal the primary's keys at the same replication offset.
func (s *source) compare(p *proc) {
	f := p.core.State().Following()
	if f.Fault != "" {
		s.w.failf("node %d can't go on with the source: %s", p.i, f.Fault)
	}
	if f.ID == "" || f.Copying {
		return
	}
	want, isPlace := s.states[place{s.known[f.ID], f.Offset}]
	if got := contents(p.core.State()); !isPlace || got != want {
		s.w.failf("node %d has not what the source had at %d of %.9s (%v):\n%s\nThat was:\n%s", p.i, f.Offset, f.ID, isPlace, got, want)
	}
}

// follow runs the REPLICAOF phase: the cluster replicates from the simulated primary during faults, and must have all
// of the primary's data after REPLICAOF NO ONE.
func (w *world) follow() {
	s := w.source
	s.start()
	w.faults.start()
	w.order("REPLICAOF", "source", "6379")
	w.runFor(w.opt.Faulty / 2)

	w.faults.stop()
	s.steady = true
	s.stalled = 0
	s.quiet = true
	w.until("all have caught up", settleLimit, w.settled)
	// In the weaker fsync modes, a power failure may have undone the first REPLICAOF.
	if w.mode.loses() {
		w.order("REPLICAOF", "source", "6379")
	}
	w.until("the link is up", settleLimit, s.isFollowed)

	s.stop()
	if p := w.leader(sessionsGroup); s.rand.IntN(2) == 0 && w.faults.mayDie(p) {
		w.after(between(s.rand, 0, 100*time.Millisecond), func() {
			p.crash(false)
			p.restartAfter(between(s.rand, 0, time.Second))
		})
	} else if s.rand.IntN(2) == 0 {
		w.after(between(s.rand, 0, 20*time.Millisecond), s.breakConns)
	}

	w.order("REPLICAOF", "NO", "ONE")
	w.runFor(100 * time.Millisecond)
	w.until("all have caught up after REPLICAOF NO ONE", settleLimit, func() bool { return w.settled() && w.level() })

	for _, p := range w.procs {
		if !p.used {
			continue
		}
		if got, want := contents(p.core.State()), contents(s.data); got != want || p.core.State().Following().Began != 0 {
			w.failf("node %d has not all of the source after REPLICAOF NO ONE:\n%s\nThe source has:\n%s", p.i, got, want)
		}
	}
	w.source = nil
}

// order sends a command to random nodes until one of them replies OK.
func (w *world) order(words ...string) {
	o := &order{w: w, rand: w.rng(strings.Join(words, " "), 0), words: words}
	o.ask()
	w.until(strings.Join(words, " "), settleLimit, func() bool { return o.done })
}

// order is a client that retries a single command until the reply is OK.
type order struct {
	w       *world
	rand    *rand.Rand
	words   []string
	sock    *socket
	attempt int
	reply   []byte
	done    bool
}

// ask sends the command to a random member, and retries after a failure or a timeout. Each attempt disables the timers
// of the earlier attempts.
func (o *order) ask() {
	o.attempt++
	attempt := o.attempt
	again := func() {
		if o.attempt == attempt && !o.done {
			if o.sock != nil {
				o.sock.Close()
			}
			o.sock = nil
			o.ask()
		}
	}
	o.w.after(20*time.Second, again)

	p := pick(o.rand, o.w.procs...)
	if p.node == nil || !p.member() {
		o.w.after(50*time.Millisecond, again)
		return
	}

	o.w.net.connect(o.w.outside, p, p.acceptClient, func(s *socket, err error) socketHandler {
		if err != nil || o.attempt != attempt {
			o.w.after(50*time.Millisecond, again)
			return nil
		}
		o.sock = s
		o.reply = nil
		if _, err := s.Write(respclient.AppendCommand(nil, o.words...)); err != nil {
			o.w.after(50*time.Millisecond, again)
		}
		return o
	})
}

// Readable implements socketHandler.
func (o *order) Readable() {
	var buf [1 << 10]byte
	n, err := o.sock.Read(buf[:])
	o.reply = append(o.reply, buf[:n]...)
	switch {
	case bytes.HasPrefix(o.reply, []byte("+OK\r\n")):
		o.done = true
		o.sock.Close()
	case err != nil || bytes.HasSuffix(o.reply, []byte("\n")):
		o.w.trace.add(0, "order", "%q: %q %v", o.words, o.reply, err)
		o.Closed()
	}
}

// Writable implements socketHandler.
func (o *order) Writable() {}

// Closed implements socketHandler.
func (o *order) Closed() {
	o.sock.Close()
	o.sock = nil
	o.w.after(50*time.Millisecond, o.ask)
}

// sourceConn is a node's replication connection to the simulated Redis primary.
type sourceConn struct {
	s        *source
	p        *proc
	id       string
	full     bool
	file     []byte // RDB file of a full resynchronization
	offset   int64  // replication offset after the last command that Next returned
	arriving []sent
	broken   bool // the connection fails once the commands in flight have arrived
	closed   bool
	patience time.Duration
	until    time.Duration // read deadline
}

func (c *sourceConn) deliver(m sent) {
	m.at = max(c.s.w.now+c.s.w.net.delay(c.s.w.outside, c.p), c.s.stalled)
	if n := len(c.arriving); n > 0 {
		m.at = max(m.at, c.arriving[n-1].at)
	}
	c.arriving = append(c.arriving, m)
	c.s.w.at(m.at, c.p.wakeTasks)
}

// dial simulates PSYNC. The new connection continues from the backlog if that covers the ID and offset, and otherwise
// starts a full resynchronization.
func (s *source) dial(p *proc, id string, offset int64) *sourceConn {
	c := &sourceConn{s: s, p: p, id: s.id, offset: offset, patience: time.Minute}
	at, has := slices.BinarySearchFunc(s.stream, offset, func(m sent, offset int64) int { return int(m.end - offset) })
	history, known := s.known[id]
	isSameHistory := known && history == s.history
	isInBacklog := has || offset == s.offset
	if isSameHistory && isInBacklog {
		for _, m := range s.stream[min(at+1, len(s.stream)):] {
			c.deliver(m)
		}
	} else {
		state := s.data.Snapshot()
		defer state.Release()
		var file bytes.Buffer
		if _, err := state.WriteRDB(&file, false); err != nil {
			s.w.failf("the source: %v", err)
		}

		c.full = true
		c.file = file.Bytes()
		c.offset = s.offset
		if s.db != 0 { // after a full resynchronization, the stream starts in database 0
			s.db = 0
			s.send([]string{"SELECT", "0"})
			c.offset = s.offset
		}
	}

	s.w.trace.add(p.i, "source", "a connection from %d of %.9s on, full %v", offset, id, c.full)
	s.conns = append(s.conns, c)
	return c
}

var errBroken = errors.New("the connection is broken")

// Stream implements node.SourceConn.
func (c *sourceConn) Stream() (id string, offset int64, full bool) { return c.id, c.offset, c.full }

// ReceiveCopy implements node.SourceConn.
func (c *sourceConn) ReceiveCopy(to io.Writer) error {
	c.p.sleep(between(c.s.rand, 0, 300*time.Millisecond), func() bool { return c.broken || c.closed })
	if c.broken || c.closed {
		return errBroken
	}
	_, err := to.Write(c.file)
	return err
}

// Spool implements node.SourceConn.
func (c *sourceConn) Spool(file *os.File, _ int64) { file.Close() }

// Next implements node.SourceConn.
func (c *sourceConn) Next() ([][]byte, error) {
	// Setting the same timeout again restarts the deadline c.until.
	c.SetPatience(c.patience)
	for {
		switch {
		case c.closed:
			return nil, os.ErrClosed
		case c.HasMore():
			m := c.arriving[0]
			c.arriving = c.arriving[1:]
			c.offset = m.end
			return m.args, nil
		case c.broken && len(c.arriving) == 0:
			return nil, errBroken
		case c.s.w.now >= c.until:
			return nil, os.ErrDeadlineExceeded
		}
		c.p.wait()
	}
}

// HasMore implements node.SourceConn.
func (c *sourceConn) HasMore() bool { return len(c.arriving) > 0 && c.arriving[0].at <= c.s.w.now }

// Acknowledge implements node.SourceConn.
func (c *sourceConn) Acknowledge(int64) error {
	if c.broken || c.closed {
		return errBroken
	}
	return nil
}

// SetPatience implements node.SourceConn.
func (c *sourceConn) SetPatience(d time.Duration) {
	c.patience, c.until = d, c.s.w.now+d
	c.s.w.at(c.until, c.p.wakeTasks)
}

// HeardAt implements node.SourceConn.
func (c *sourceConn) HeardAt() int64 { return c.p.instant().UnixMs }

// Received implements node.SourceConn.
func (c *sourceConn) Received() int64 { return c.offset }

// Close implements node.SourceConn.
func (c *sourceConn) Close() {
	c.closed = true
	c.s.conns = slices.DeleteFunc(c.s.conns, func(o *sourceConn) bool { return o == c })
}

// sources implements node.Sources and node.Source, to connect a node to the simulated Redis primary.
type sources struct{ *proc }

// At implements node.Sources.
func (s sources) At(string) node.Source { return s }

// Dial implements node.Source by connecting to the simulated primary after a network delay. Dial fails if the primary
// is absent or stalled.
func (s sources) Dial(ctx context.Context, id string, offset int64) (node.SourceConn, error) {
	s.sleep(s.w.net.delay(s.proc, s.w.outside), func() bool { return ctx.Err() != nil })
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case s.w.source == nil || s.w.now < s.w.source.stalled:
		return nil, errBroken
	}
	return s.w.source.dial(s.proc, id, offset), nil
}

// End implements node.Source.
func (s sources) End(ctx context.Context) (int64, error) {
	s.sleep(s.w.net.delay(s.proc, s.w.outside), func() bool { return ctx.Err() != nil })
	if ctx.Err() != nil || s.w.source == nil {
		return 0, errBroken
	}
	return s.w.source.offset, nil
}

// Post implements node.Sources.
func (s sources) Post(f func()) { s.post(f) }
