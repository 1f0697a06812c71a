package load

import (
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/cluster/verify/history/serial"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

const (
	transactors  = 6
	setKeys      = 6
	setMax       = 300 // transactions after which the keys are replaced, as their lists grow long
	pipelineMax  = 6
	openSetsMax  = 20
	perSetOfRate = 8 // about one call in this many is a transaction
)

// set is a group of keys that transactions use together (L9). All keys share one hash tag, as a partitioned database
// requires. Load.mu guards the fields.
type set struct {
	keys  []string
	all   []*serial.Transaction // finished transactions
	begun int
	users int // reference count: clients that use the set, plus one while it is Load.set
	open  bool
}

// transaction is a transaction together with its form on the wire, such as MULTI or a script, and its ONCE prefix.
type transaction struct {
	*serial.Transaction
	form serial.Form
	once []string
}

// transact makes transactions that append to lists and read them.
func (l *Load) transact(id int) {
	c := l.newClient(id)
	defer c.close()
	// The pauses are uniformly random, so their upper bound is twice the wanted mean.
	every := 2 * int64(time.Second) * transactors * perSetOfRate / int64(l.opt.Rate)
	for n := 0; !l.stopped(); n++ {
		name := fmt.Sprintf("%d.%d", id, n)
		s := l.takeSet()
		made := 1
		switch c.rng.IntN(5) {
		case 0:
			made = l.pipeline(c, s, name)
		case 1:
			l.watched(c, s, name)
		default:
			l.transactOnce(c, s, name)
		}
		l.giveSet(c, s)
		if c.rng.IntN(50) == 0 {
			c.close() // the next request picks a node again
		}
		l.pause(time.Duration(c.rng.Int64N(every) * int64(made)))
	}
}

// takeSet returns the current set of keys for transactions, and creates it if necessary. The caller must release the
// set with giveSet.
func (l *Load) takeSet() *set {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.set == nil {
		l.sets++
		l.set = &set{users: 1}
		for i := range setKeys {
			l.set.keys = append(l.set.keys, fmt.Sprintf("{list:%d}:%d", l.sets, i))
		}
	}
	l.set.users++
	return l.set
}

// giveSet releases a set of keys that takeSet returned. The last client to release a retired set checks its history.
func (l *Load) giveSet(c *client, s *set) {
	l.mu.Lock()
	s.users--
	if s == l.set && s.begun >= setMax {
		l.set = nil
		s.users--
	}
	last := s.users == 0
	l.mu.Unlock()
	if last {
		l.endSet(c, s)
	}
}

// sent notes a transaction that is about to be sent.
func (l *Load) sent(c *client, s *set, t *transaction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.begun++
	t.Client = c.id
	t.Begin = l.now()
}

// ended records a finished transaction, with its outcome and final reply, in the history of the key set.
func (l *Load) ended(s *set, t *transaction, v respclient.Value, o outcome) {
	t.End = l.now()
	switch {
	case o == done && v.Null && t.Watched > 0: // EXEC aborted, because a watched key had changed
		t.Outcome = serial.Refused
	case o == done:
		if err := t.Replied(t.form, t.once, v); err != nil {
			l.problem("L9: %v: %v", t, err)
			return
		}
	case o == refused:
		t.Outcome = serial.Refused
	default:
		t.Unanswered()
	}
	l.count(t.Writes(), o)
	l.mu.Lock()
	defer l.mu.Unlock()
	s.all = append(s.all, t.Transaction)
	s.open = s.open || t.Outcome == serial.Unknown
	l.report.Transactions++
}

// exchange pipelines the commands, and returns the reply to the last command.
func (c *client) exchange(commands [][]string) (v respclient.Value, o outcome) {
	if !c.send(commands) {
		return v, refused
	}
	return c.receiveAll(commands)
}

// send writes the commands without reading replies. It returns false only if it could not connect, so that nothing was
// sent. After a write error it closes the connection, and the outcomes are unknown.
func (c *client) send(commands [][]string) bool {
	if !c.connect() {
		return false
	}
	for _, args := range commands {
		if c.conn != nil && c.conn.Send(args...) != nil {
			c.close()
		}
	}
	return true
}

func (c *client) receiveAll(commands [][]string) (v respclient.Value, o outcome) {
	for _, args := range commands {
		v, o = c.receive(args)
	}
	return v, o
}

// transactOnce runs one random transaction. A third of the writing transactions use ONCE, and are retried until their
// outcome is known.
func (l *Load) transactOnce(c *client, s *set, name string) {
	t := &transaction{Transaction: serial.Draw(c.rng, s.keys, name)}
	t.form = t.DrawForm(c.rng)
	send := func() (respclient.Value, outcome) { return c.exchange(t.Commands(t.form, t.once)) }
	if t.Writes() && c.rng.IntN(3) == 0 {
		if t.once = c.nextOnce(); t.once == nil {
			return
		}
		l.sent(c, s, t)
		v, o := c.retryUntilKnown(send)
		l.ended(s, t, v, o)
		return
	}
	l.sent(c, s, t)
	v, o := send()
	l.ended(s, t, v, o)
}

// pipeline sends several transactions over one connection without waiting for replies, and returns their number. They
// must take effect in that order.
func (l *Load) pipeline(c *client, s *set, name string) int {
	if !c.connect() {
		return 1
	}
	l.mu.Lock()
	l.lines++
	number := l.lines
	l.mu.Unlock()
	var all []*transaction
	for i := range 2 + c.rng.IntN(pipelineMax-1) {
		if c.conn == nil { // after a reconnect, replies would be matched with the wrong transactions
			break
		}
		t := &transaction{Transaction: serial.Draw(c.rng, s.keys, fmt.Sprint(name, "-", i))}
		t.form = t.DrawForm(c.rng)
		t.Line = number
		l.sent(c, s, t)
		c.send(t.Commands(t.form, nil))
		all = append(all, t)
	}
	for _, t := range all {
		v, o := c.receiveAll(t.Commands(t.form, nil))
		l.ended(s, t, v, o)
	}
	return len(all)
}

// watched runs an optimistic transaction: WATCH, reads of the watched keys, and then an EXEC that must commit only if
// those keys are unchanged.
func (l *Load) watched(c *client, s *set, name string) {
	t := &transaction{Transaction: serial.Draw(c.rng, s.keys, name)}
	keys := t.Keys()
	if _, o := c.do(append([]string{"WATCH"}, keys...)...); o != done {
		c.close()
		return
	}
	var reads []serial.Op
	for _, key := range keys {
		read := &transaction{Transaction: &serial.Transaction{Ops: []serial.Op{{Key: key}}}, form: serial.Single}
		l.sent(c, s, read)
		v, o := c.exchange(read.Commands(read.form, nil))
		l.ended(s, read, v, o)
		if o != done {
			c.close() // a new connection would watch nothing
			return
		}
		reads = append(reads, read.Ops...)
	}
	t.Ops, t.Watched = append(reads, t.Ops...), len(reads)
	l.sent(c, s, t)
	v, o := c.exchange(t.Commands(t.form, nil))
	l.ended(s, t, v, o)
}

// endSet reads the keys a last time, and checks all transactions on them.
func (l *Load) endSet(c *client, s *set) {
	lists, o := l.readSet(c, s)
	for o != done && !l.stopped() {
		l.pause(20 * time.Millisecond)
		lists, o = l.readSet(c, s)
	}
	l.checkSet(s)

	// An open set has a transaction of unknown outcome, so its lists may still change.
	if o == done && !s.open {
		for i, key := range s.keys {
			l.settle(settledKey{history.Key{Type: history.Queue, Name: key}, fingerprint(history.ReplyText(lists.Elems[i]))})
		}
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.openSets = append(l.openSets, s)
	l.openSets = l.openSets[max(0, len(l.openSets)-openSetsMax):]
}

// readSet reads all keys in one transaction.
func (l *Load) readSet(c *client, s *set) (respclient.Value, outcome) {
	t := &transaction{Transaction: &serial.Transaction{}}
	for _, key := range s.keys {
		t.Ops = append(t.Ops, serial.Op{Key: key})
	}
	l.sent(c, s, t)
	v, o := c.exchange(t.Commands(t.form, nil))
	if o == done {
		l.ended(s, t, v, o)
	}
	return v, o
}

func (l *Load) checkSet(s *set) {
	if err := serial.Check(slices.Clone(s.all)); err != nil {
		l.problem("L9: %v", err)
	}
}

// verifySets reads and checks again the key sets whose transactions of unknown outcome may have taken effect late.
func (l *Load) verifySets(c *client) error {
	l.mu.Lock()
	open := l.openSets
	l.mu.Unlock()
	for _, s := range open {
		if _, o := l.readSet(c, s); o != done {
			return fmt.Errorf("%s can't be read", s.keys[0])
		}
		l.checkSet(s)
	}
	return nil
}
