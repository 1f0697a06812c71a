package sim

import (
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// Without a fault, no member of a full cache refuses a request, and the consistency check holds no writes (C35).

const (
	// The sizes count pages of knobs.snapshotBytes, because the speed at which a copy counts as fast, 16 pages per
	// second, scales with that setting. A copy of the cache takes 4 s, which is longer than a read may wait.
	cachePages    = 96
	reservePages  = 24
	copyPagesPerS = 24

	cacheRound = 6 * time.Second       // the time for one snapshot of every node
	cachePause = 20 * time.Millisecond // the pause between two requests of a client
)

// fullCache is a phase without faults in which every write evicts keys, and copies of the state take virtual time.
type fullCache struct {
	w     *world
	nodes []*proc

	written int // the number of keys that were written
	isOver  bool
}

// endWithFullCache checks C35 at the end of the runs whose checkers expect evictions.
func (w *world) endWithFullCache() {
	if w.evicts {
		w.checkFullCache(1)
	}
}

// checkFullCache fills the cache, and lets all nodes take a number of snapshots while clients use every node.
func (w *world) checkFullCache(rounds int) {
	w.trace.add(0, "cache", "%d rounds", rounds)
	c := &fullCache{w: w, nodes: w.faults.others()}
	control := c.fill()
	heldBefore := c.heldForSnapshots()

	w.cache = c
	defer func() { c.isOver = true }() // After a failure too, the copies must end.

	var clients []*cacheClient
	for _, p := range c.nodes {
		reader := c.connect(p, func() [][]string { return [][]string{{"GET", "absent"}, {"PING"}} })
		writer := c.connect(p, func() [][]string { return c.write(1) })
		clients = append(clients, reader, writer)
	}

	r := w.rng("cache", 0)
	for round := range rounds {
		if round > 0 {
			w.runFor(cacheRound) // A node that takes snapshots for most of the time counts as slow.
		}
		control.do(expiringKeys())
		for _, p := range c.nodes {
			p.post(func() { p.node.Snapshot(p.group(), c.snapshotEnded) })
		}
		control.do(c.write(pick(r, 1, reservePages))) // A batch job can spend the budget of a snapshot at once.
		w.runFor(cacheRound)
	}

	c.isOver = true
	for _, client := range clients {
		client.await()
	}
	if held := c.heldForSnapshots() - heldBefore; w.mode == Memory && held > 0 {
		w.failf("C35: the consistency check has held writes for %v", held)
	}
}

// fill writes the cache, and sets maxmemory to its size. It returns the client that it has used.
func (c *fullCache) fill() *cacheClient {
	p := c.nodes[0]
	client := c.connect(p, nil)
	client.do([][]string{{"CONFIG", "SET", "maxmemory", "0"}})
	for range cachePages {
		client.do(c.write(1))
	}

	limit := strconv.Itoa(p.core.State().MemoryUsed())
	client.do([][]string{{"CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "volatile-lru"}})
	return client
}

// write returns the commands for a new evictable value. SETRANGE keeps the log small.
func (c *fullCache) write(pages int) [][]string {
	c.written++
	key := "page" + strconv.Itoa(c.written)
	size := strconv.FormatInt(int64(pages)*c.w.cfg.snapshotBytes, 10)
	return [][]string{{"SETRANGE", key, size, "x"}, {"EXPIRE", key, "3600"}}
}

// expiringKeys returns the commands for keys that expire during a round. Their expiry advances the log even while
// writes are held, so a follower that stops applying entries fails its reads.
func expiringKeys() (commands [][]string) {
	for ttl := time.Second / 2; ttl < cacheRound; ttl += time.Second / 2 {
		ms := strconv.FormatInt(ttl.Milliseconds(), 10)
		commands = append(commands, []string{"SET", "expiring" + ms, "x", "PX", ms})
	}
	return commands
}

func (c *fullCache) snapshotEnded(err error) {
	if err != nil {
		c.w.failf("C35: a snapshot has failed without a fault: %v", err)
	}
}

// heldForSnapshots returns the total time for which leaders have held writes for a node's own frozen state.
func (c *fullCache) heldForSnapshots() (sum time.Duration) {
	for _, p := range c.nodes {
		p.look()
		sum += p.of(p.group()).BrakeTimes["snapshot"]
	}
	return sum
}

// cacheClient is a connection that fails the run on any error.
type cacheClient struct {
	asyncClient
	cache   *fullCache
	next    func() [][]string // returns the next pipeline; nil if the client sends nothing by itself
	awaited int               // the number of missing replies
}

func (c *fullCache) connect(p *proc, next func() [][]string) *cacheClient {
	client := &cacheClient{cache: c, next: next}
	client.asyncClient = asyncClient{w: c.w, rand: c.w.rng("cache", p.i), of: client}
	client.connectTo(p, client.selectDatabase)
	c.w.until("a client of the cache connects", dialTimeout, func() bool { return client.sock != nil })
	return client
}

// selectDatabase selects database 1, which is always on the first shard.
func (c *cacheClient) selectDatabase() { c.request([][]string{{"SELECT", "1"}}) }

func (c *cacheClient) proceed() {
	if c.next != nil && !c.cache.isOver {
		c.request(c.next())
	}
}

func (c *cacheClient) request(commands [][]string) {
	c.awaited += len(commands)
	c.send(commands...)
}

func (c *cacheClient) await() {
	c.w.until("C35: a client of the cache has its replies", readLimit, func() bool { return c.awaited == 0 })
}

func (c *cacheClient) do(commands [][]string) {
	c.request(commands)
	c.await()
}

func (c *cacheClient) received(v respclient.Value) {
	if v.IsError() {
		c.w.failf("C35: node %d replies %q without a fault\n%s", c.p.i, v.Str, c.w.describe())
	}

	c.awaited--
	if c.awaited == 0 {
		c.then(cachePause, c.proceed)
	}
}

func (c *cacheClient) dropped() {
	c.w.failf("C35: node %d closes a connection without a fault\n%s", c.p.i, c.w.describe())
}

// slowState is a frozen state that is written at copyPagesPerS. Its WriteTo must run in a task.
type slowState struct {
	cluster.Measured
	p *proc
}

// WriteTo implements cluster.Snapshot.
func (s slowState) WriteTo(w io.Writer) (int64, error) { return s.Measured.WriteTo(slowWriter{w, s.p}) }

type slowWriter struct {
	to io.Writer
	p  *proc
}

func (s slowWriter) Write(b []byte) (n int, err error) {
	w := s.p.w
	for piece := range slices.Chunk(b, int(w.cfg.snapshotBytes)) {
		took := time.Duration(len(piece)) * time.Second / time.Duration(copyPagesPerS*w.cfg.snapshotBytes)
		s.p.sleep(took, func() bool { return w.cache.isOver })

		wrote, err := s.to.Write(piece)
		n += wrote
		if err != nil {
			return n, err
		}
	}
	return n, nil
}
