package sim

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a few clients do nothing but take locks, hold and extend them, and give them back, or forget them. While
// they think that they hold one, and at times later, they write to a store that refuses a token below the highest that
// it has seen.

const (
	lockersCount = 5
	locksCount   = 2
)

type lockers struct {
	w       *world
	all     []*locker
	locks   []*lock
	seen    []uint64 // the last entry after which the locks were looked at, by group
	stopped bool
	given   int           // tokens
	most    time.Duration // for which a lock is taken

	replaced []int // how often each group had lost entries when the locks were looked at last
}

// lock is what is known of one lock.
type lock struct {
	name     string
	token    uint64 // that the state has; 0: nobody holds it
	untilMs  int64
	lookedAt time.Duration            // when the state was last looked at
	highest  uint64                   // that the state ever had
	told     uint64                   // the highest that a client has got
	owners   map[uint64]int           // clients by token
	released map[uint64]bool          // tokens that their clients have asked to release
	freed    map[uint64]time.Duration // and when they knew that it is
	toldAt   time.Duration            // when a client last got or extended one
	relied   uint64                   // the highest that a client has got, and until when that may rely on it
	reliedMs int64
	stored   uint64 // the highest token that the store has seen
}

func newLockers(w *world) *lockers {
	l := &lockers{w: w, seen: make([]uint64, len(w.checkers)), replaced: make([]int, len(w.checkers))}
	l.most = 1600 * time.Millisecond
	if w.mode.loses() { // so that locks are held when all nodes are back after a loss of power
		l.most *= 4
	}
	if r := w.rng("lockers", 0); !w.sessions || w.source != nil || !w.mode.loses() && r.IntN(3) > 0 {
		return l
	}
	for i := range locksCount {
		l.locks = append(l.locks, &lock{name: fmt.Sprint("lock", i), owners: map[uint64]int{},
			released: map[uint64]bool{}, freed: map[uint64]time.Duration{}})
	}
	for i := range lockersCount {
		l.all = append(l.all, &locker{l: l, id: i, rand: w.rng("locker", i)})
	}
	return l
}

func (l *lockers) start() {
	for _, c := range l.all {
		c.again(50 * time.Millisecond)
	}
}

// end lets each locker finish: whoever waits for a lock gets it, as its holders release it, or have died.
func (l *lockers) end() {
	l.w.until("all who wait for a lock get it", settleLimit, func() bool {
		for _, c := range l.all {
			if !c.ended {
				return l.w.callsWait(2 * l.most) // time stands still, after a leader whose clock was ahead
			}
		}
		return true
	})
	if len(l.all) > 0 && l.given == 0 && !l.w.updates {
		l.w.failf("no lock was given: nothing was tested")
	}
}

// look compares the locks after an entry with those before it.
func (l *lockers) look(m *machine) {
	e, i := m.state(), m.group-1
	if len(l.all) == 0 || m.stray {
		return
	}
	seen, lost := l.seen[i], len(m.checker.replaced.all) != l.replaced[i]
	if lost { // a node that still applies what was kept has an older state
		seen = m.checker.replaced.last().to
	}
	if e.Applied() <= seen {
		return
	}
	l.seen[i], l.replaced[i] = e.Applied(), len(m.checker.replaced.all)
	for _, k := range l.locks {
		token, here := l.read(e, "GET", k.name)
		if !here {
			continue
		}
		if lost {
			l.forget(k, m.checker.replaced.last().moment)
		}
		switch {
		case lost && k.freed[token] != 0 && k.freed[token] < m.checker.replaced.last().moment:
			l.w.failf("after entry %d of group %d, %s has token %d, which was released", e.Applied(), m.group, k.name,
				token)
		case token == k.token:
		case k.token != 0 && !k.released[k.token] && k.untilMs > e.ClockMs():
			l.w.failf("after entry %d of group %d, %s is %d, and token %d had %d ms left", e.Applied(), m.group, k.name,
				token, k.token, k.untilMs-e.ClockMs())
		case token != 0 && token <= k.highest:
			l.w.failf("after entry %d of group %d, %s has token %d after %d", e.Applied(), m.group, k.name, token,
				k.highest)
		}
		k.token, k.highest, k.lookedAt = token, max(k.highest, token), l.w.now
		until, _ := l.read(e, "PEXPIRETIME", k.name)
		k.untilMs = int64(until)
	}
}

// forget goes back to what clients knew of a lock when entries were lost with the power. What they have learnt since
// may be in later entries.
func (l *lockers) forget(k *lock, lost time.Duration) {
	k.token, k.untilMs, k.highest = 0, 0, 0
	if k.toldAt >= lost {
		return
	}
	k.highest = max(k.told, 1) - 1 // that one may still be there
	if !k.released[k.relied] {
		k.token, k.untilMs = k.relied, k.reliedMs
	}
}

// relies notes what a client can rely on, from now on, as its node has it.
func (l *lockers) relies(c *locker) {
	k := c.on
	if k.toldAt = l.w.now; c.p.core == nil {
		return // it has died since
	}
	e := c.p.core.State()
	if token, here := l.read(e, "GET", k.name); here && token == c.token && token >= k.relied {
		until, _ := l.read(e, "PEXPIRETIME", k.name)
		k.relied, k.reliedMs = token, int64(until)
		if k.token == token && !l.w.shards { // the database may leave before the next look
			k.untilMs, k.released[token] = k.reliedMs, false
		}
	}
	if l.w.mode.loses() && c.rand.IntN(10) == 0 {
		l.w.after(between(c.rand, 0, 20*time.Millisecond), func() { l.cutPower(c.rand) })
	}
}

// cutPower cuts the power of all machines, soon after a client was told that it holds a lock. It spares audits, which
// would blame the advice of the status for the new outage.
func (l *lockers) cutPower(r *rand.Rand) {
	f := l.w.faults
	if f.stopped || l.w.auditing || f.changing > 0 || l.w.calm > 0 || l.w.now < f.alone {
		return
	}
	for _, p := range l.w.procs {
		if p.node != nil {
			p.crash(true)
			p.restartAfter(between(r, 0, 500*time.Millisecond))
		}
	}
}

// read returns the number that a command replies; here is false if the database is at another shard.
func (l *lockers) read(e *engine.Engine, args ...string) (n uint64, here bool) {
	var out answer
	e.View(0, engine.Lookup([]byte(args[0])), bytesOf(args...), 0, &out, 0)
	text := out.take()
	if text == history.Null {
		return 0, true
	}
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil
}

// locker is a client that takes locks.
type locker struct {
	l    *lockers
	id   int
	rand *rand.Rand
	p    *proc
	sock *socket
	in   []byte
	out  []byte
	made int // counts what it begins, so that what was planned before has no effect

	on     *lock
	token  uint64 // that it holds, as far as it knows; 0: none
	least  uint64 // tokens were up to there when it asked for one
	asked  string // the command without a reply yet
	writes int    // that it still makes with the token
	ended  bool
}

// then has the client do something after a while, if nothing else happens before.
func (c *locker) then(d time.Duration, f func()) {
	c.made++
	made := c.made
	c.l.w.after(d, func() {
		if c.made == made {
			f()
		}
	})
}

func (c *locker) again(most time.Duration) { c.then(between(c.rand, time.Millisecond, most), c.next) }

func (c *locker) next() {
	w := c.l.w
	if w.now < w.hung { // locks are synced in each mode
		c.again(300 * time.Millisecond)
		return
	}
	if c.sock == nil {
		if c.l.stopped && c.token == 0 {
			c.ended = true
			return
		}
		p := pick(c.rand, w.procs...)
		if !p.used || p.node == nil {
			c.again(10 * time.Millisecond)
			return
		}
		c.then(2*dialTimeout, c.next)
		made := c.made
		w.net.connect(w.outside, p, p.acceptClient, func(sock *socket, err error) user {
			if err != nil || c.made != made {
				if sock != nil {
					sock.abort()
				}
				return nil
			}
			c.p, c.sock = p, sock
			c.again(2 * time.Millisecond)
			return c
		})
		return
	}
	if c.token == 0 {
		c.lock()
	} else {
		c.hold()
	}
}

// lock asks for a lock.
func (c *locker) lock() {
	if c.l.stopped {
		c.drop()
		return
	}
	c.on = pick(c.rand, c.l.locks...)
	c.least = c.on.told
	args := []string{"LOCK", c.on.name, c.time()}
	if c.rand.IntN(4) > 0 {
		args = append(args, "BLOCK", pick(c.rand, "0", "0", "500"))
	}
	c.ask(args...)
}

func (c *locker) time() string {
	return strconv.FormatInt(between(c.rand, 100*time.Millisecond, c.l.most).Milliseconds(), 10)
}

// hold writes to the store, and extends the lock, releases or forgets it.
func (c *locker) hold() {
	if c.writes--; c.writes >= 0 {
		c.store()
		c.again(500 * time.Millisecond)
		return
	}
	switch token := strconv.FormatUint(c.token, 10); c.rand.IntN(6) {
	case 0: // it dies
		c.token = 0
		c.drop()
	case 1:
		c.writes = c.rand.IntN(3)
		// until the reply: the new time can be an earlier one, and over before the next look
		c.on.released[c.token] = true
		c.ask("SET", c.on.name, token, "IFEQ", token, "PX", c.time())
	default:
		c.on.released[c.token] = true
		c.ask("DELIFEQ", c.on.name, token)
	}
}

// store is a write to what the lock guards. Only who has lost the lock may be refused.
func (c *locker) store() {
	if c.token < c.on.stored {
		c.refused(c.on, c.token, c.l.w.now)
	}
	c.on.stored = max(c.on.stored, c.token)
}

// refused fails the run if the state still has the token of a write that the store has refused. That is looked at later
// than a client gets its reply, and not while no node runs.
func (c *locker) refused(k *lock, token uint64, at time.Duration) {
	c.l.w.after(time.Second, func() {
		switch {
		case k.token != token:
		case k.lookedAt < at+time.Second/2:
			c.refused(k, token, at)
		default:
			c.l.w.failf("client %d holds %s with token %d, and the store has seen %d", c.id, k.name, token, k.stored)
		}
	})
}

func (c *locker) ask(args ...string) {
	c.asked = args[0]
	c.out = respclient.AppendCommand(c.out, args...)
	c.Writable()
	if patience := giveUpAfter + between(c.rand, 0, 2*time.Second); c.l.w.calm == 0 || c.asked != "LOCK" {
		// without faults, each LOCK gets its reply
		c.then(patience, c.drop)
	} else {
		c.made++
	}
}

// replied handles the reply to the last command.
func (c *locker) replied(text string) {
	asked := c.asked
	c.asked = ""
	code, _, _ := strings.Cut(text, " ")
	switch {
	case text[0] == '-':
		if c.l.w.updates && strings.HasPrefix(text, "-ERR unknown command") || code == "-UNCERTAIN" ||
			isOneOf(code, notApplied) {
			break
		}
		c.l.w.failf("node %d replies %q to %s", c.p.i, short(text), asked)
	case asked == "DELIFEQ":
		if text == "1" {
			c.on.freed[c.token] = c.l.w.now
		}
		c.token = 0
	case asked == "SET" && text == "+OK":
		c.l.relies(c)
	case asked == "LOCK" && text != history.Null:
		c.got(text)
	}
	c.again(300 * time.Millisecond)
}

func isOneOf(code string, codes []string) bool {
	for _, s := range codes {
		if s == code {
			return true
		}
	}
	return false
}

// got notes a token. It is above all that any client had when this one asked.
func (c *locker) got(text string) {
	token, err := strconv.ParseUint(text, 10, 53)
	if err != nil || token <= c.least {
		c.l.w.failf("node %d gives client %d token %s for %s, after %d", c.p.i, c.id, text, c.on.name, c.least)
	}
	if other, given := c.on.owners[token]; given {
		c.l.w.failf("node %d gives client %d token %d for %s, which client %d has", c.p.i, c.id, token, c.on.name,
			other)
	}
	c.on.owners[token], c.on.told = c.id, max(c.on.told, token)
	c.token, c.writes = token, c.rand.IntN(4)
	c.l.given++
	c.l.relies(c)
}

// drop closes the connection. The lock stays.
func (c *locker) drop() {
	if c.sock != nil {
		c.sock.Close()
	}
	c.sock, c.in, c.out, c.asked = nil, nil, nil, ""
	c.again(300 * time.Millisecond)
}

// Writable implements user.
func (c *locker) Writable() {
	n, err := c.sock.Write(c.out)
	if c.out = c.out[n:]; err != nil {
		c.drop()
		return
	}
	c.sock.WantWrite(len(c.out) > 0)
}

// Closed implements user.
func (c *locker) Closed() { c.drop() }

// Readable implements user.
func (c *locker) Readable() {
	var buf [512]byte
	for c.sock != nil {
		n, err := c.sock.Read(buf[:])
		c.in = append(c.in, buf[:n]...)
		if n > 0 && err == nil {
			continue
		}
		if len(c.in) > 0 {
			v, fault := respclient.ReadReply(bufio.NewReader(bytes.NewReader(c.in)), 0)
			if fault == nil {
				c.in = nil
				c.replied(history.ReplyText(v))
			} else if !errors.Is(fault, io.ErrUnexpectedEOF) {
				c.l.w.failf("node %d sends what is no reply: %q", c.p.i, c.in)
			}
		}
		if err != nil {
			c.drop()
		}
		return
	}
}
