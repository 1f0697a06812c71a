package load

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

const (
	lockers   = 6
	locks     = 2
	lockMaxMs = 1000
)

// lock records the fencing tokens that clients have received for one lock.
type lock struct {
	name   string
	mu     sync.Mutex
	told   uint64              // the highest token that a client has got
	tokens map[uint64]struct{} // all tokens received so far
}

// lock runs a client that acquires locks, releases most of them, and checks their tokens and lifetimes (L8).
func (l *Load) lock(id int) {
	c := l.newClient(id)
	defer c.close()
	for !l.stopped() {
		k := l.locks[c.rng.IntN(locks)]
		k.mu.Lock()
		least := k.told
		k.mu.Unlock()

		asked := time.Now()
		ms := 100 + c.rng.IntN(lockMaxMs)
		v, o := c.do("LOCK", k.name, strconv.Itoa(ms), "BLOCK", "1000")
		if o != done {
			l.pause(10 * time.Millisecond)
			continue
		}
		if v.Null {
			continue
		}

		token := history.ReplyText(v)
		if fault := k.take(token, least); fault != "" {
			l.problem("L8: %s", fault)
		}
		l.plus(&l.report.Locks)

		if c.rng.IntN(4) == 0 {
			l.pause(time.Duration(c.rng.IntN(ms*5/4)) * time.Millisecond)
		}
		if c.rng.IntN(20) == 0 {
			continue // let the lock expire
		}

		v, o = c.do("DELIFEQ", k.name, token)
		hasLostLock := o == done && v.Int != 1
		early := time.Duration(ms)*time.Millisecond - expirySlack - time.Since(asked)
		// A lock may expire early only if a fault has made the clocks jump (l.moved).
		if hasLostLock && early > 0 && !l.moved.Load() {
			l.problem("L8: %s had token %s for %v more, and was taken from its holder", k.name, token, early)
		}
	}
}

// take records a fencing token, or returns a description of why the token is invalid. A token must be new, and above
// least, the highest token that was granted before the request.
func (k *lock) take(text string, least uint64) (fault string) {
	token, err := strconv.ParseUint(text, 10, 53)
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, again := k.tokens[token]; err != nil || again || token <= least {
		return fmt.Sprintf("%s gives token %s, after %d", k.name, text, max(least, token))
	}
	k.tokens[token] = struct{}{}
	k.told = max(k.told, token)
	return ""
}
