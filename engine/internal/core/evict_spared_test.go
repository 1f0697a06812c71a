package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/eviction"
)

// eachPolicy runs a test with each maxmemory-policy that evicts.
func eachPolicy(t *testing.T, test func(t *testing.T, p Eviction)) {
	names := []string{EvictLRU: "lru", EvictLFU: "lfu", EvictLRM: "lrm", EvictTTL: "ttl", EvictRandom: "random"}
	for by, name := range names {
		if name == "" {
			continue
		}
		t.Run("volatile-"+name, func(t *testing.T) { test(t, Eviction{Volatile: true, By: EvictionOrder(by)}) })
		if name != "ttl" {
			t.Run("allkeys-"+name, func(t *testing.T) { test(t, Eviction{By: EvictionOrder(by)}) })
		}
	}
}

// cache is a node with a limit, which it keeps as a leader does.
type cache struct {
	*node
	policy Eviction
	limit  int
}

func newLimitedCache(t *testing.T, p Eviction, limit int) *cache {
	c := &cache{newCache(t), p, limit}
	c.want("DEL l", ":0") // it brings the level
	return c
}

func (c *cache) add(db int, format string, a ...any) {
	c.batch.Command(db, args(fmt.Sprintf(format, a...)))
}

func (c *cache) isFull() bool { return c.e.MemoryUsed() > c.limit && !c.e.CanEvict(c.policy) }

// turn applies the batch, with an eviction at its end if memory is above the limit.
func (c *cache) turn() {
	if over := c.e.MemoryUsed() - c.limit; over > 0 && c.e.CanEvict(c.policy) {
		c.e.Evict(&c.batch, c.policy, over, 10, c.nowMs)
	}
	c.apply()
	c.reply.out, c.log = c.reply.out[:0], nil
	c.nowMs += 100
}

// sparedKind is something that eviction must leave, or once had to.
type sparedKind struct {
	name string
	make func(c *cache) (keys int) // in database 0, that must stay
}

var sparedKinds = []sparedKind{
	{"a lock", func(c *cache) int { return c.lock(1, 900_000) }},
	{"many locks", func(c *cache) int { return c.lock(1000, 900_000) }},
	{"locks that expired", func(c *cache) int {
		c.lock(1000, 50)
		c.nowMs += 100
		return 0
	}},
	{"locks that were released", func(c *cache) int {
		for i := range c.lock(1000, 900_000) {
			c.add(0, "DEL spared:%d", i)
		}
		return 0
	}},
	{"locks without an end", func(c *cache) int {
		for i := range c.lock(100, 900_000) {
			c.add(0, "PERSIST spared:%d", i)
		}
		return 100
	}},
	{"a blessed key", func(c *cache) int { return c.bless(1, "") }},
	{"many blessed keys", func(c *cache) int { return c.bless(3000, "") }},
	{"many blessed keys that expire", func(c *cache) int { return c.bless(3000, " PX 900000") }},
	{"keys that were blessed", func(c *cache) int {
		for i := range c.bless(1000, " PX 900000") {
			c.add(0, "BLESS CLEAR spared:%d NO-EVICT", i)
		}
		return 0
	}},
	{"waiters", func(c *cache) int {
		c.lock(1, 900_000)
		for i := range 50 {
			c.add(0, "LOCK spared:0 1000 BLOCK 0")
			c.add(0, "BLPOP queue:%d 0", i)
		}
		return 1
	}},
	{"a change stream", func(c *cache) int {
		c.add(0, "FOXTAIL CHANGES spared:0 MATCH nothing:*")
		return 1
	}},
	{"a busy change stream that expires", func(c *cache) int {
		c.add(0, "FOXTAIL CHANGES spared:0 MATCH * MAXLEN 100")
		c.add(0, "PEXPIRE spared:0 900000")
		return 1
	}},
	{"locks and change streams of other databases", func(c *cache) int {
		for db := 1; db < 16; db++ {
			c.add(db, "LOCK l 900000")
			c.add(db, "FOXTAIL CHANGES changes MATCH *")
		}
		return 0
	}},
}

func (c *cache) lock(locks, ms int) int {
	for i := range locks {
		c.add(0, "LOCK spared:%d %d", i, ms)
	}
	c.turn()
	return locks
}

func (c *cache) bless(keys int, expiry string) int {
	for i := range keys {
		c.add(0, "SET spared:%d x%s", i, expiry)
		c.add(0, "BLESS SET spared:%d NO-EVICT", i)
	}
	c.turn()
	return keys
}

// A cache stays within its memory, uses it, and refuses nothing, whatever has to stay in it.
func TestCacheStaysWithinMemory(t *testing.T) {
	tier.Slow(t)
	const limit, turns = 400_000, 12
	eachPolicy(t, func(t *testing.T, p Eviction) {
		for _, kind := range sparedKinds {
			for _, values := range []struct{ size, perTurn int }{{80_000, 1}, {100, 400}} {
				c := newLimitedCache(t, p, limit)
				spared := kind.make(c)
				c.turn()
				what := fmt.Sprintf("%s, values of %d bytes", kind.name, values.size)
				value := strings.Repeat("x", values.size)
				for turn := range turns {
					if c.isFull() {
						t.Fatalf("%s: writes are refused", what)
					}
					for i := range values.perTurn {
						c.add(0, "SET key:%d:%d %s PX 1000000", turn, i, value)
					}
					c.turn()
					if c.e.MemoryUsed() > limit*13/10 {
						t.Fatalf("%s: %d bytes are used after %d turns", what, c.e.MemoryUsed(), turn)
					}
				}
				c.turn()
				c.turn() // the first eviction has added to a change stream
				if used := c.e.MemoryUsed(); used > limit*101/100 || used < limit*3/4 {
					t.Errorf("%s: %d bytes are used in the end", what, used)
				}
				c.checkNothingCanGo(what, spared)
			}
		}
	})
}

// checkNothingCanGo lowers the limit to nothing. Then only the spared keys stay, and writes are refused.
func (c *cache) checkNothingCanGo(what string, spared int) {
	c.limit = -1
	for range 20 { // Each step removes a few hundred keys.
		c.turn()
	}
	if !c.isFull() {
		c.t.Errorf("%s: nothing can go, and writes are not refused", what)
	}
	got, _, _ := strings.Cut(c.in(0, "KEYS spared:*"), " ")
	if left := c.e.data.dbs[0].len(); got != fmt.Sprint("*", spared) || left != spared {
		c.t.Errorf("%s: of %d keys that are left, %s are the %d that must stay", what, left, got, spared)
	}
	c.want("SET key x PX 1000000", "+OK")
	for calls := 0; c.isFull(); calls++ {
		if calls > spared/eviction.SearchKeys {
			c.t.Fatalf("%s: a key can go, and writes are refused", what)
		}
	}
}

// A key that is written in each entry goes, too, if it is what fills the memory.
func TestEvictionTakesKeysThatKeepChanging(t *testing.T) {
	const limit = 100_000
	eachPolicy(t, func(t *testing.T, p Eviction) {
		c := newLimitedCache(t, p, limit)
		for range 50 {
			c.add(0, "RPUSH list %s", strings.Repeat("x", limit/10))
			c.add(0, "PEXPIRE list 1000000")
			c.turn()
			if c.e.MemoryUsed() > limit*13/10 {
				t.Fatalf("%d bytes are used", c.e.MemoryUsed())
			}
		}
	})
}

// Even then, a key stays that has become a lock or been blessed since it was chosen, or has lost the deadline that the
// policy asks for.
func TestEvictionRechecksEligibilityOfChangedKeys(t *testing.T) {
	c := newLimitedCache(t, Eviction{Volatile: true, By: EvictLRU}, 0)
	for range 2 {
		c.add(0, "MSETEX 4 blessed x lock x lasting x other x PX 1000000")
		c.turn()
	}
	c.add(0, "DEL lock")
	c.add(0, "LOCK lock 1000000")
	c.add(0, "PERSIST lasting")
	c.add(0, "BLESS SET blessed NO-EVICT")
	c.add(0, "APPEND other x")
	c.turn()
	c.want("KEYS *", "*3 $7 blessed $7 lasting $4 lock")
}

// SWAPDB brings other keys of the same names.
func TestEvictionSparesSwappedKeys(t *testing.T) {
	c := newLimitedCache(t, Eviction{Volatile: true, By: EvictLRU}, 0)
	c.add(0, "SET k x PX 1000000")
	c.add(1, "SET k lasting")
	c.turn()
	c.add(0, "SWAPDB 0 1")
	c.turn()
	c.want("GET k", "$7 lasting")
}

// Scripts can add more keys in an entry than an eviction usually removes.
func TestEvictionKeepsUpWithScripts(t *testing.T) {
	tier.Slow(t)
	const perTurn = 98_304
	c := newLimitedCache(t, Eviction{By: EvictRandom}, 1<<20)
	fill := [][]byte{[]byte("MSET")}
	for turn := range 5 {
		fill = fill[:1]
		for i := range perTurn {
			fill = append(fill, appendInt(nil, int64(turn*perTurn+i)), nil)
		}
		c.batch.Command(0, fill)
		c.turn()
	}
	if keys := c.e.data.dbs[0].len(); keys > perTurn*3/2 {
		t.Errorf("there are %d keys, where each entry adds %d", keys, perTurn)
	}
}

// The keys that go are the coldest of all databases and types, and as many as their sizes ask for.
func TestEvictionGoesBySizeAndUse(t *testing.T) {
	c := newLimitedCache(t, Eviction{By: EvictLRU}, 1<<30)
	for i := range 4 {
		c.add(1, "SET large:%d %s", i, strings.Repeat("x", 100_000))
		c.turn()
	}
	for i := range 100 {
		c.add(0, "HSET small:%d field x", i)
	}
	c.turn()
	c.limit = c.e.MemoryUsed() - 150_000
	c.turn()
	c.wantIn(1, "KEYS *", "*2 $7 large:2 $7 large:3")
	c.wantIn(0, "DBSIZE", ":100")
}
