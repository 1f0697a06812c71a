package load

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// gap measures the longest period in which no write succeeded.
type gap struct {
	progress atomic.Int64 // number of successful probe writes
	mu       sync.Mutex
	last     time.Time // time of the last successful probe write
	longest  time.Duration
}

// probe measures availability: it writes continuously, and switches to the next node after each failure.
func (l *Load) probe() {
	c := l.newClient(probeID)
	defer c.close()
	c.timeout = time.Second
	for node, n := 0, 0; !l.stopped(); n++ {
		c.addrs = l.opt.Addrs[node%len(l.opt.Addrs):][:1]
		if _, o := c.do("SET", "probe", strconv.Itoa(n)); o == done {
			l.gap.mu.Lock()
			now := time.Now()
			l.gap.longest = max(l.gap.longest, now.Sub(l.gap.last))
			l.gap.last = now
			l.gap.mu.Unlock()
			l.gap.progress.Add(1)
		} else {
			c.close()
			node++
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// Progress returns the number of successful writes of a probe client that tries all nodes. The number grows whenever
// the cluster accepts writes.
func (l *Load) Progress() int64 { return l.gap.progress.Load() }

// TakeGap returns the longest period without a successful write since the previous call of TakeGap.
func (l *Load) TakeGap() time.Duration {
	l.gap.mu.Lock()
	defer l.gap.mu.Unlock()
	longest := max(l.gap.longest, time.Since(l.gap.last))
	l.gap.longest = 0
	return longest
}
