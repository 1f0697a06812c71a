package load

import (
	"crypto/sha256"
	"fmt"
	"math/bits"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// slot holds one active key, which is replaced from time to time. It is unrelated to hash slots. The first slot of a
// type gets half of the calls, the second a quarter, and so on, so some keys are contended and others are long-lived.
type slot struct {
	of    history.Type
	place int

	mu  sync.Mutex
	gen int
	key *key
}

// key is a tested key with its history. It is either active, or retired and waiting for its last calls to finish. The
// mutex of its slot guards all fields.
type key struct {
	history.Key
	slot    *slot
	calls   []*history.Call // finished calls
	begun   int
	unknown int
	users   int           // reference count: calls in progress, plus one while the key is active
	until   time.Duration // earliest permitted expiry; 0 until the key's write is acknowledged
}

const (
	slotsPerType = 6
	// unknownMax is the number of calls of unknown outcome after which a key is replaced, because such calls make its
	// history expensive to check.
	unknownMax = 5
)

// callsMax is the number of calls after which a key of each type is replaced. It is lower for growing values that are
// read as a whole.
var callsMax = map[history.Type]int{
	history.Register: 300, history.Counter: 300, history.Pair: 300, history.Text: 120, history.Queue: 120, history.Expiring: 60,
}

// take picks an active key of the given type for one call, and reports whether the call is the key's first. The caller
// must release the key with give.
func (l *Load) take(c *client, of history.Type) (k *key, first bool) {
	// The first slot gets half of the calls, the second a quarter, and so on.
	t := l.slots[of][min(bits.TrailingZeros64(c.rng.Uint64()), slotsPerType-1)]
	t.mu.Lock()
	// A key with too many calls or unknown outcomes is replaced. old stays set only in that case, so that the slot's
	// own reference to the key is released below.
	old := t.key
	if old != nil && old.begun < callsMax[of] && old.unknown < unknownMax {
		old = nil
	} else {
		t.gen++
		t.key = &key{Key: history.Key{Type: of, Name: fmt.Sprintf("{%c:%d:%d}", of, t.place, t.gen), Moves: l.opt.Moves}, slot: t, users: 1}
	}
	k = t.key
	k.begun++
	k.users++
	first = k.begun == 1
	t.mu.Unlock()
	if old != nil {
		l.give(old)
	}
	return k, first
}

// give releases a reference to the key. After the last release, the key is queued for its linearizability check.
func (l *Load) give(k *key) {
	k.slot.mu.Lock()
	k.users--
	last := k.users == 0
	k.slot.mu.Unlock()
	if last {
		l.left <- k
	}
}

// add appends a finished call to the key's history. It ignores unanswered reads, which constrain nothing.
func (k *key) add(c *history.Call) {
	k.slot.mu.Lock()
	defer k.slot.mu.Unlock()
	if c.Unknown && c.Kind >= history.Read {
		return
	}
	if c.Unknown {
		k.unknown++
	}
	k.calls = append(k.calls, c)
}

// settledKey is a key that no client writes any more, together with the reply that every later read must return.
type settledKey struct {
	history.Key
	reply string // fingerprint of the expected reply
}

// fingerprint replaces long replies by a digest.
func fingerprint(reply string) string {
	if len(reply) <= 64 {
		return reply
	}
	return fmt.Sprintf("%.20s... %d bytes, sha256 %x", reply, len(reply), sha256.Sum256([]byte(reply)))
}

const (
	checkLimit = 20 * time.Second
	openMax    = 500 // limit on the keys with uncertain writes that are kept for the final check
	// At most about settledMax finished keys are kept for re-reading. Beyond that, the oldest settledStep keys are
	// deleted.
	settledMax  = 20000
	settledStep = 500
)

// checkKeys reads and checks the keys that are not used any more, until Stop.
func (l *Load) checkKeys() {
	defer close(l.checked)
	c := l.newClient(checkerID)
	defer c.close()
	for k := range l.left {
		last, o := l.call(c, k, history.Call{Kind: history.Read})
		for o != done && !l.stopped() {
			l.pause(20 * time.Millisecond)
			last, o = l.call(c, k, history.Call{Kind: history.Read})
		}
		l.check(k)

		// A key whose value can no longer change is settled, and keeps only a fingerprint for later reads. A key with
		// an uncertain value stays open, and keeps its history for Verify. An expiring key is not read again.
		switch {
		case k.Type == history.Expiring:
		case o == done && k.unknown == 0:
			l.settle(settledKey{k.Key, fingerprint(last.Reply)})
		default:
			l.mu.Lock()
			l.open = append(l.open, k)
			l.open = l.open[max(0, len(l.open)-openMax):]
			l.mu.Unlock()
		}
		l.forget(c)
	}
}

// check finds out whether the calls on a key are linearizable (L1).
func (l *Load) check(k *key) {
	verdict := k.Check(k.calls, checkLimit)
	l.mu.Lock()
	l.report.Histories++
	l.report.Calls += len(k.calls)
	if verdict == history.Undecided {
		l.report.Undecided++
	}
	l.mu.Unlock()
	if verdict != history.Illegal {
		return
	}
	shown := ""
	if l.opt.Pages != "" {
		page := filepath.Join(l.opt.Pages, "illegal-"+k.Name+".html")
		shown = "see " + page
		if err := k.Draw(page, k.calls, checkLimit); err != nil {
			shown = err.Error()
		}
	}
	for _, call := range k.calls[max(0, len(k.calls)-40):] {
		shown += fmt.Sprintf("\n%12.6f .. %12.6f client %-3d %v", call.Begin.Seconds(), call.End.Seconds(), call.Client, call)
	}
	l.problem("L1: %s: %d calls are not linearizable %s", k.Name, len(k.calls), shown)
}

func (l *Load) settle(k settledKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settled = append(l.settled, k)
}

// forget verifies and deletes the oldest finished keys once there are more than settledMax. This bounds the memory of
// both the workload and the nodes.
func (l *Load) forget(c *client) {
	l.mu.Lock()
	var old []settledKey
	if len(l.settled) > settledMax {
		old = slices.Clone(l.settled[:settledStep])
	}
	l.mu.Unlock()
	if old == nil || !c.connect() || l.compare(c.conn, old) != nil {
		c.close()
		return // retry after the next key is checked
	}
	l.mu.Lock()
	l.settled = slices.Clone(l.settled[settledStep:])
	l.mu.Unlock()
	for _, k := range old {
		// The suffixes name the two strings of a history.Pair.
		if _, o := c.do("DEL", k.Name, k.Name+"a", k.Name+"b"); o != done {
			return // the remaining keys stay in the database, and are not read again
		}
	}
}
