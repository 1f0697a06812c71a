package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history"
	"github.com/laurocaetano/foxtail/cluster/node/history/serial"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a few clients make transactions over several keys: lists that grow, and are read whole. In the end,
// there must be an order of all transactions that explains every reply (package serial).

func init() {
	casts = append(casts, func(w *world) actor {
		if r := w.rng("transactions", 0); w.sessions && w.source == nil && r.IntN(2) == 0 {
			return newTransactions(w)
		}
		return nil
	})
}

const (
	transactorsCount = 4
	listsPerTag      = 3
	perLists         = 40 // transactions, about; then new keys take the place of the old ones
)

type transactions struct {
	w       *world
	all     []*transactor
	lines   int // pipelines so far
	stopped bool
	tags    []*tag
	eras    []*era
	era     *era // now
	made    int  // lists so far
}

// tag is the lists that have one hash tag. In a database that is cut, a transaction concerns one tag only.
type tag struct {
	name string
	used int      // transactions on the lists in use
	keys []string // in use
}

func newTransactions(w *world) *transactions {
	x := &transactions{w: w}
	for i := range tagsMax {
		x.tags = append(x.tags, &tag{name: fmt.Sprint(i)})
	}
	x.begin()
	for i := range transactorsCount {
		c := &transactor{x: x, id: i, asyncClient: asyncClient{w: w, rand: w.rng("transactor", i)}}
		c.of = c
		x.all = append(x.all, c)
	}
	return x
}

// renew gives a tag new lists.
func (x *transactions) renew(t *tag) {
	t.used, t.keys = 0, nil
	for range listsPerTag {
		x.made++
		t.keys = append(t.keys, fmt.Sprintf("{%s}list%d", t.name, x.made))
	}
	x.era.Keys = append(x.era.Keys, t.keys...)
}

// keys returns those in use that one transaction may have.
func (x *transactions) keys(r *rand.Rand) (keys []string) {
	some := x.tags[r.IntN(len(x.tags)):][:1]
	if !x.w.cuts {
		some = x.tags[:2]
	}
	for _, t := range some {
		if t.used++; t.used > perLists*len(some) {
			x.renew(t)
		}
		keys = append(keys, t.keys...)
	}
	return keys
}

func (x *transactions) start() {
	for _, c := range x.all {
		c.again(0)
	}
}

// end waits until each client has replies to all that it must have, and one of them has read all lists.
func (x *transactions) end() {
	x.stopped = true
	x.w.until("the last transactions have replies", settleLimit, func() bool {
		for _, c := range x.all {
			if !c.ended {
				return false
			}
		}
		return true
	})
}

func (x *transactions) check() {
	made := 0
	for _, e := range x.eras {
		made += len(e.History)
		if err := e.Check(); err != nil {
			x.w.failf("the history of transactions is not linearizable: %v", err)
		}
	}
	x.w.trace.add(0, "transactions", "%d", made)
	if made < 20 {
		x.w.failf("only %d transactions got a reply: nothing was tested", made)
	}
}

// lastReads read all lists that ever were, in one transaction for each tag and era.
func (x *transactions) lastReads() (all []*sentTransaction) {
	for _, e := range x.eras {
		for _, t := range x.tags {
			read := &sentTransaction{Transaction: &serial.Transaction{}, era: e, isLast: true}
			for _, key := range e.Keys {
				if strings.HasPrefix(key, "{"+t.name+"}") {
					read.Ops = append(read.Ops, serial.Op{Key: key})
				}
			}
			all = append(all, read)
		}
	}
	return all
}

// transactor is a client that makes transactions.
type transactor struct {
	asyncClient
	x     *transactions
	id    int
	names int                // of transactions so far
	queue []*sentTransaction // without a reply yet, in order
	lost  []*sentTransaction // of ONCE, without a reply when the connection broke: they are sent again
	turns int                // until it goes elsewhere

	session string      // of ONCE; "": none has begun
	number  int         // in it
	watched []serial.Op // what it has read since WATCH; nil: nothing
	era     *era        // of the lists that it watches

	last  []*sentTransaction // reads of all lists in the end
	ended bool
}

// sentTransaction is a request that waits for its replies.
type sentTransaction struct {
	*serial.Transaction // nil: WATCH, or ONCE NEW
	era                 *era
	isLast              bool // it reads lists when all is over
	form                serial.Form
	once                []string
	doubted             bool // an earlier attempt may still happen
	commands            [][]string
	replies             int
}

func (c *transactor) again(least time.Duration) { c.then(max(least, c.x.w.load.think(c.rand)), c.next) }

// next sends what comes next, and does not wait for replies in between.
func (c *transactor) next() {
	switch {
	case c.ended:
		return
	case c.sock == nil:
		c.turns = 1 + c.rand.IntN(40)
		c.connect(c.next)
		return
	case c.turns <= 0 && c.watched == nil:
		c.hangUp()
		c.again(0)
		return
	}
	c.turns--
	switch {
	case c.watched != nil:
		c.update()
	case len(c.lost) > 0:
		lost := c.lost
		c.lost = nil
		for _, t := range lost {
			t.replies = 0
			c.ask(t)
		}
	case c.x.stopped:
		c.readAll()
	case c.session == "" && !c.w.updates:
		c.ask(&sentTransaction{commands: [][]string{{"ONCE", "NEW"}}})
	case c.rand.IntN(5) == 0:
		c.watch()
	default:
		c.transact(pick(c.rand, 1, 1, 1, 2, 3, 6))
	}
	if c.sock != nil && len(c.queue) > 0 {
		c.then(giveUpAfter+between(c.rand, 0, 2*time.Second), c.dropped)
	}
}

// ask sends a request, unless the connection has just broken.
func (c *transactor) ask(t *sentTransaction) {
	if c.sock == nil {
		if t.doubted {
			c.lost = append(c.lost, t)
		}
		return
	}
	c.queue = append(c.queue, t)
	c.send(t.commands...)
}

// transact sends some transactions. Those that may be sent again have no place in the order of the others.
func (c *transactor) transact(n int) {
	c.x.lines++
	line := c.x.lines
	keys := c.x.keys(c.rand) // in a database that is cut, only what concerns one part happens in its order
	for range n {
		t := &sentTransaction{Transaction: serial.Draw(c.rand, keys, c.name()), era: c.x.era}
		t.form, t.Line = t.DrawForm(c.rand), line
		if t.Writes() && c.session != "" && c.rand.IntN(3) == 0 {
			c.number++
			t.once, t.Line = []string{"ONCE", c.session, strconv.Itoa(c.number)}, 0
		}
		c.begin(t)
	}
}

func (c *transactor) name() string {
	c.names++
	return fmt.Sprintf("%d.%d", c.id, c.names)
}

// begin sends a transaction for the first time.
func (c *transactor) begin(t *sentTransaction) {
	t.Client, t.Begin, t.commands = c.id, c.w.now, t.Commands(t.form, t.once)
	c.ask(t)
}

// watch reads lists, to make a transaction from what it finds. That happens only if it still holds then.
func (c *transactor) watch() {
	keys := c.x.keys(c.rand)
	keys = keys[c.rand.IntN(len(keys)):]
	c.watched, c.era = []serial.Op{}, c.x.era
	c.ask(&sentTransaction{commands: [][]string{append([]string{"WATCH"}, keys...)}})
	for _, key := range keys {
		c.begin(&sentTransaction{Transaction: &serial.Transaction{Ops: []serial.Op{{Key: key}}}, form: serial.Single, era: c.era})
	}
}

// update makes a transaction from what was read since WATCH.
func (c *transactor) update() {
	var keys []string
	for _, read := range c.watched {
		keys = append(keys, read.Key)
	}
	t := serial.Draw(c.rand, keys, c.name())
	t.Ops, t.Watched = append(c.watched, t.Ops...), len(c.watched)
	c.watched = nil
	c.begin(&sentTransaction{Transaction: t, era: c.era})
}

// readAll reads all lists, until it has got them.
func (c *transactor) readAll() {
	c.last = c.x.lastReads()
	for _, t := range c.last {
		c.begin(t)
	}
}

// received implements talking.
func (c *transactor) received(v respclient.Value) {
	if len(c.queue) == 0 {
		c.w.failf("node %d replies to nothing: %v", c.p.i, v)
	}
	t, text := c.queue[0], history.ReplyText(v)
	if t.replies++; t.replies < len(t.commands) {
		if want := map[bool]string{true: history.OK, false: "+QUEUED"}[t.replies == 1]; text != want && !isRefusal(text) {
			c.w.failf("node %d replies %q to %q, want %q", c.p.i, text, t.commands[t.replies-1], want)
		}
		return
	}
	c.queue = c.queue[1:]
	if t.Transaction == nil {
		c.prepared(t.commands[0][0], text, v.IsError())
	} else {
		c.replied(t, text, v)
	}
	if len(c.queue) == 0 && c.sock != nil {
		c.ended = c.last != nil && !slices.ContainsFunc(c.last, func(t *sentTransaction) bool { return t.Outcome != serial.Done })
		c.again(0)
	}
}

func isRefusal(text string) bool {
	code, _, _ := strings.Cut(text, " ")
	return isOneOf(code, notApplied) || strings.Contains(text, killedScript)
}

// prepared handles the reply to WATCH or ONCE NEW.
func (c *transactor) prepared(command, text string, failed bool) {
	switch {
	case failed && !isRefusal(text) && !strings.HasPrefix(text, "-UNCERTAIN"):
		c.w.failf("node %d replies %q to %s", c.p.i, text, command)
	case command == "ONCE" && !failed:
		c.session, c.number = text, 0
	case command == "WATCH" && failed: // what it reads now is not watched
		c.dropped()
	}
}

// replied handles the last reply to a transaction.
func (c *transactor) replied(t *sentTransaction, text string, v respclient.Value) {
	if t.form == serial.Block && t.once == nil && len(v.Elems) == len(t.Ops)-t.Watched && t.dropKilled(&v) {
		text = history.ReplyText(v)
	}
	switch refused := isRefusal(text); {
	case t.once != nil && (strings.HasPrefix(text, "-UNCERTAIN") || refused && t.doubted):
		if t.doubted = true; !refused || !c.x.stopped { // the memory may stay full
			c.lost = append(c.lost, t)
			return
		}
		t.Unanswered()
	case refused, v.Null && t.Watched > 0:
		t.Outcome = serial.Refused
	case strings.HasPrefix(text, "-UNCERTAIN"):
		t.Unanswered()
	default:
		if err := t.Replied(t.form, t.once, v); err != nil {
			c.w.failf("node %d replies to %q: %v", c.p.i, t.commands, err)
		}
	}
	c.over(t)
	if c.watched != nil {
		if t.Outcome != serial.Done {
			c.dropped()
			return
		}
		c.watched = append(c.watched, t.Ops...)
	}
}

// dropKilled removes the killed commands from a transaction and from the reply to its EXEC, if others have run.
// SCRIPT KILL undoes only the long command, like any other error inside EXEC.
func (t *sentTransaction) dropKilled(v *respclient.Value) (dropped bool) {
	ops, replies := slices.Clone(t.Ops[:t.Watched]), []respclient.Value(nil)
	for i, reply := range v.Elems {
		if !reply.IsError() || !strings.Contains(reply.Str, killedScript) {
			ops, replies = append(ops, t.Ops[t.Watched+i]), append(replies, reply)
		}
	}
	if len(replies) == 0 || len(replies) == len(v.Elems) {
		return false
	}
	t.Ops, v.Elems = ops, replies
	return true
}

// over adds a transaction to the history.
func (c *transactor) over(t *sentTransaction) {
	if t.Outcome != serial.Unknown {
		t.End = c.w.now
	}
	c.w.trace.text(t.Transaction.String())
	c.x.add(t)
}

// dropped implements talking: nobody knows the outcome of what has no reply.
func (c *transactor) dropped() {
	c.hangUp()
	for _, t := range c.queue {
		switch {
		case t.Transaction == nil:
		case t.once != nil:
			t.doubted = true
			c.lost = append(c.lost, t)
		default:
			t.Unanswered()
			c.over(t)
		}
	}
	c.queue, c.watched, c.last = nil, nil, nil
	c.again(0)
}
