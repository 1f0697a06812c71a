package migrate

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/laurocaetano/foxtail/resp/health"
)

const (
	// nameBytesMax limits the memory for the names of changed and deferred keys.
	nameBytesMax = 64 << 20
	// nameOverheadBytes is about the memory that the tables need for a key, beside its name.
	nameOverheadBytes = 80
)

var errOutrun = fmt.Errorf("writes outrun the copy, and the names of the waiting keys have reached "+
	"the limit of %s: migrate when Redis has fewer writes, raise --rate, or use REPLICAOF; "+
	"each stream counts as a waiting key", health.Bytes(nameBytesMax))

// nameBudget counts the memory for the names of keys, over all primaries.
type nameBudget struct{ bytes atomic.Int64 }

func (b *nameBudget) charge(key string) { b.bytes.Add(int64(len(key) + nameOverheadBytes)) }
func (b *nameBudget) refund(key string) { b.bytes.Add(-int64(len(key) + nameOverheadBytes)) }

// isTight reports whether the user should be warned of the limit.
func (b *nameBudget) isTight() bool { return b.bytes.Load() > nameBytesMax/4 }

func (b *nameBudget) check() error {
	if b.bytes.Load() > nameBytesMax {
		return errOutrun
	}
	return nil
}

// changedKeys is a queue of the keys that have changed since they were last read, without duplicates. The tracker adds
// keys while the copier takes them.
type changedKeys struct {
	budget *nameBudget

	mu       sync.Mutex
	queue    []string
	isQueued map[string]struct{}
}

// add queues a key, and returns an error once the names take too much memory.
func (c *changedKeys) add(key string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.isQueued[key]; ok {
		return nil
	}
	if c.isQueued == nil {
		c.isQueued = map[string]struct{}{}
	}
	c.isQueued[key] = struct{}{}
	c.queue = append(c.queue, key)
	c.budget.charge(key)
	return c.budget.check()
}

// take removes up to n of the oldest keys. Read the keys afterwards, so that a write during the read queues its key
// again.
func (c *changedKeys) take(n int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	n = min(n, len(c.queue))
	keys := c.queue[:n:n]
	c.queue = c.queue[n:]
	for _, key := range keys {
		delete(c.isQueued, key)
		c.budget.refund(key)
	}
	if len(c.queue) == 0 { // A map never shrinks.
		c.queue = nil
		c.isQueued = nil
	}
	return keys
}

func (c *changedKeys) len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue)
}
