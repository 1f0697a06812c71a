package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
)

// In some runs a few clients keep client-side caches of a few keys, in all modes of CLIENT TRACKING, and also write
// those keys (caches_client.go). A client never reads a key that it holds, so a missed invalidation leaves a stale
// value. Two comparisons find such a value (C39):
//
//   - When the cluster is quiet, each value must be that of the key's shard.
//   - With a single shard, at any time and under any fault: if a value differs from the state of the client's node,
//     the invalidation must arrive before the node has answered two more requests.
//
// Nodes run reads in the background only if there is a second shard, so only those runs have long reads.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		r := w.rng("caches", 0)
		if !w.sessions || w.source != nil || r.IntN(2) == 0 {
			return nil
		}

		x := &caches{w: w}
		for i := range 5 {
			x.clients = append(x.clients, newCachingClient(x, i))
		}
		// The changes of a blocked call happen in the operation of another client.
		x.mover = newWaiter(w, "mover", 0, func(c *waiter) []string {
			keys := pick(c.rand, cachedKeySets...)
			return []string{"BLMOVE", keys.jobs, keys.active, "LEFT", "LEFT", "0.3"}
		})
		return x
	})
}

// cachedKeys are keys with one hash tag, which a transaction may use together.
type cachedKeys struct {
	a, b   string // strings
	brief  string // a string that expires soon, and may be evicted
	jobs   string // a list, from which the mover takes elements; never cached
	active string // a list, to which the mover adds elements; its first element is cached
	huge   string // a string that does not fit in memory; never cached
}

// cachedKeySets have tags of slot ranges that move.
var cachedKeySets = []cachedKeys{cachedKeysWithTag("{0}"), cachedKeysWithTag("{1}")}

func cachedKeysWithTag(tag string) cachedKeys {
	return cachedKeys{
		a: "cached:a" + tag, b: "cached:b" + tag, brief: briefPrefix + tag,
		jobs: "cached:jobs" + tag, active: listPrefix + tag, huge: "cached:huge" + tag,
	}
}

const briefPrefix, listPrefix = "cached:brief", "cached:list"

// readOf returns the command whose reply a client caches for a key.
func readOf(key string) []string {
	if strings.HasPrefix(key, listPrefix) {
		return []string{"LINDEX", key, "0"}
	}
	return []string{"GET", key}
}

// cachedValueIn returns the value that a client would cache from e, which is "" for a missing key. ok is false if the
// key is on another shard.
func cachedValueIn(e *engine.Engine, key string) (value string, ok bool) {
	value = view(e, readOf(key)...)
	if value == history.Null {
		return "", true
	}
	return value, !strings.HasPrefix(value, "-")
}

// caches implements actor and growthChecker.
type caches struct {
	w       *world
	clients []*cachingClient
	mover   *waiter
	isQuiet bool // the clients only test their connections
	stopped bool

	writes                   int // numbers the values
	stored, compared, undone int // count cached values, compared values, and transactions that lacked memory
}

func (x *caches) start() {
	x.mover.dropped()
	for _, c := range x.clients {
		c.restart()
	}
}

// end alternates between work and quiet a few times, because most faults empty the caches.
func (x *caches) end() {
	for range 4 {
		x.workAndCompare()
	}

	x.stopped = true
	x.mover.stop()
	for _, c := range x.clients {
		c.restart()
	}
}

func (x *caches) checkAfterGrowth() {
	x.workAndCompare()
	x.isQuiet = false
}

// workAndCompare lets the clients work for a moment, and then requires that their caches become current.
func (x *caches) workAndCompare() {
	x.isQuiet = false
	x.w.runFor(200 * time.Millisecond)
	x.isQuiet = true
	x.w.until("the caching clients have their replies", settleLimit, func() bool {
		return !slices.ContainsFunc(x.clients, (*cachingClient).isWorking)
	})
	x.w.until("C39: every value in a client-side cache is current", settleLimit, x.areCurrent)
	for _, c := range x.clients {
		x.compared += len(c.values)
	}
}

func (x *caches) check() {
	x.w.trace.add(0, "caches", "%d values stored, %d compared, %d transactions undone", x.stored, x.compared, x.undone)
}

// areCurrent reports whether each client of a member has only the values that the leaders have.
func (x *caches) areCurrent() bool {
	for _, c := range x.clients {
		for _, key := range slices.Sorted(maps.Keys(c.values)) {
			if c.conn.p.member() && !x.isCurrent(key, c.values[key].text) {
				return false
			}
		}
	}
	return true
}

func (x *caches) isCurrent(key, cached string) bool {
	for _, b := range x.w.withSessions() {
		l := x.w.leader(b.group)
		if l == nil || l.core.IsBehind() {
			continue
		}
		if value, ok := cachedValueIn(l.core.State(), key); ok && value == cached {
			return true
		}
	}
	return false
}

// longValueBytes is the length from which LCS of a value with itself is a long read. Its reply is that value.
const longValueBytes = 370

// newValue returns a value that no other write has.
func (x *caches) newValue() string {
	x.writes++
	value := "v" + strconv.Itoa(x.writes)
	if x.w.shards {
		value += strings.Repeat(".", longValueBytes)
	}
	return value
}

// backgroundOfSessions returns the function that runs the background work of a process' sessions. With caching clients,
// the work takes some time, so that writes are applied during a long read.
func (p *proc) backgroundOfSessions() func(work, done func()) {
	isCaches := func(a actor) bool {
		_, ok := a.(*caches)
		return ok
	}
	if !slices.ContainsFunc(p.w.actors, isCaches) {
		return p.inTask
	}

	r := p.w.rng("long reads", p.i<<20+p.generation)
	return func(work, done func()) {
		p.inTask(work, func() {
			p.after(between(r, 0, 3*time.Millisecond), func() { p.post(done) })
		})
	}
}
