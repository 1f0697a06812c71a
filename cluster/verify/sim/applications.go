package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In most runs with evictions, databases have their own limits and policies. A cache and a queue are written beyond
// their limits, and a third database keeps changing its rule. Database 0 changes its policy too, but gets no limit,
// because its clients must make progress. With a second shard, all these databases move (C48).

// These are the databases of the applications. Other workloads use lower numbers.
const (
	cacheDB    = 4
	queueDB    = 5
	changingDB = 6
)

var (
	applicationDBs = []int{cacheDB, queueDB, changingDB}
	ruledDBs       = append([]int{0}, applicationDBs...)
)

const (
	applicationValueBytes = 200
	applicationKeys       = 40 // in each database; together they take more than any limit
)

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		// An audit expects a status without warnings once its fault is repaired.
		if !w.evicts || w.audited || w.rng("applications", 0).IntN(3) == 0 {
			return nil
		}
		w.applications = newApplications(w)
		return w.applications
	})
}

// applications implements actor.
type applications struct {
	w       *world
	rand    *rand.Rand
	clients []*applicationClient
	stopped bool
	refused int // the number of writes that the limit of a database has refused
}

func newApplications(w *world) *applications {
	x := &applications{w: w, rand: w.rng("applications", 1)}
	for _, db := range applicationDBs {
		c := &applicationClient{x: x, db: db}
		c.conn = newHandlerConn(w, w.rng("application", db), c.restart)
		x.clients = append(x.clients, c)
	}
	return x
}

func (x *applications) start() {
	for _, c := range x.clients {
		c.restart()
	}
}

func (x *applications) end() {
	x.stopped = true
	for _, c := range x.clients {
		c.restart()
	}
}

func (x *applications) check() {
	x.w.trace.add(0, "rules", "%d writes refused by the limits of databases", x.refused)
}

// mayMoveDatabase sometimes asks a node to move the database of an application to the other shard.
func (x *applications) mayMoveDatabase(via *proc) {
	if x.rand.IntN(3) == 0 {
		db := pick(x.rand, applicationDBs...)
		via.post(func() { x.w.moveToOtherShard(via, db) })
	}
}

// randomRule returns a value for the directive of a database.
func randomRule(r *rand.Rand, db int) string {
	size := pick(r, "0 ", "2kb ", "4kb ")
	switch db {
	case 0: // The other workloads expect that only keys with a TTL are evicted.
		return pick(r, "", "0 noeviction", "0 volatile-lru")
	case cacheDB:
		return size + pick(r, "allkeys-lru", "allkeys-lfu", "allkeys-random")
	case queueDB:
		return size + "noeviction"
	}
	return pick(r, "", size+"noeviction", size+"allkeys-lrm", size+"volatile-ttl")
}

// applicationClient writes to one database, and sometimes changes the rules.
type applicationClient struct {
	x    *applications
	db   int
	conn *handlerConn
}

func (c *applicationClient) restart() {
	c.conn.reset()
	if !c.x.stopped {
		c.conn.then(10*time.Millisecond, func() { c.conn.connect(c.begin) })
	}
}

// begin selects the client's database on a new connection.
func (c *applicationClient) begin() {
	if c.conn.sock == nil {
		c.restart()
		return
	}
	c.conn.ask(c.conn.require(func(respclient.Value) { c.changeRule(c.db) }), "SELECT", strconv.Itoa(c.db))
	c.conn.flush()
}

// proceed schedules the next request, after any reply to the last one.
func (c *applicationClient) proceed(v respclient.Value) {
	if isRefusedByRule(v) {
		c.x.refused++
	}
	c.conn.then(between(c.conn.rand, 0, 100*time.Millisecond), c.request)
}

func (c *applicationClient) request() {
	r := c.conn.rand
	key := "job" + strconv.Itoa(r.IntN(applicationKeys))
	switch k := r.IntN(20); {
	case k == 0:
		c.changeRule(pick(r, 0, c.db))
		return
	case k == 1:
		c.conn.ask(c.proceed, "DEL", key, "waiting")
	case k == 2:
		c.conn.ask(c.proceed, "RPUSH", "waiting", key)
	case k < 5:
		c.conn.ask(c.checkMove, "LMOVE", "waiting", "waiting", "LEFT", "RIGHT")
	default:
		// The TTL exposes the key to the volatile maxmemory-policy of the run.
		c.conn.ask(c.proceed, "SET", key, strings.Repeat("x", applicationValueBytes), "EX", "3600")
	}
	c.conn.flush()
}

func (c *applicationClient) changeRule(db int) {
	c.conn.ask(c.proceed, "CONFIG", "SET", engine.DBLimitName(db), randomRule(c.conn.rand, db))
	c.conn.flush()
}

func (c *applicationClient) checkMove(v respclient.Value) {
	if isRefusedByRule(v) {
		c.x.w.failf("C48: node %d refuses to move a job: %s", c.conn.p.i, v.Str)
	}
	c.proceed(v)
}

// isRefusedByRule reports whether a reply is the error of a full database, which only its text tells from that of a
// full shard.
func isRefusedByRule(v respclient.Value) bool {
	return v.IsError() && strings.Contains(v.Str, "-maxmemory")
}

// ruleState is what a node's engine has reported about its databases after some entry.
type ruleState struct {
	settingsIndex uint64
	databases     []engine.DBUsage
}

// checkEvictions fails the run if the entries since the last call have evicted from a database whose rule was
// noeviction all that time.
func (m *machine) checkEvictions() {
	if m.p.w.applications == nil {
		return
	}
	_, settingsIndex := m.state().Settings()
	before := m.rules
	m.rules = &ruleState{settingsIndex, m.state().DBUsage()}
	if before == nil || before.settingsIndex != settingsIndex {
		return
	}

	for _, was := range before.databases {
		i := slices.IndexFunc(m.rules.databases, func(db engine.DBUsage) bool { return db.DB == was.DB })
		if i >= 0 && was.Policy == "noeviction" && m.rules.databases[i].Evicted > was.Evicted {
			m.p.w.failf("C48: node %d has evicted keys of database %d, whose policy is noeviction, up to entry %d",
				m.p.i, was.DB, m.state().Applied())
		}
	}
}
