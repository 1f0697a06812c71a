package core

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/eviction"
)

// newCache returns a node that notes the use of keys. Its hashes are as well mixed as in production.
func newCache(t *testing.T) *node {
	n := newNode(t)
	n.e = New(Options{HashSeed: [4]uint64{0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb,
		0xd6e8feb86659fd93}})
	n.e.TrackUse(true)
	return n
}

// evictHalf fills a node with 2,000 keys, uses the first 200 later than the others and more often, and
// removes as many keys as make half of the memory.
func evictHalf(t *testing.T, policy Eviction) *node {
	t.Helper()
	n := newCache(t)
	for i := range 2000 {
		n.do(args(fmt.Sprintf("SET key:%d value:%d PX %d", i, i, 1_000_000+i)))
	}
	n.do(args("SET forever x"))
	for range 5 {
		n.nowMs += 2000
		for i := range 200 {
			n.do(args(fmt.Sprintf("GETEX key:%d PERSIST", i)))
			n.do(args(fmt.Sprintf("PEXPIRE key:%d 1000000", i)))
		}
	}
	before := n.e.MemoryUsed()
	for over := before / 2; over > 0; over = n.e.MemoryUsed() - before/2 {
		var b BatchWriter
		if n.e.Evict(&b, policy, over, 10, n.nowMs) == 0 {
			t.Fatalf("nothing to evict, %d bytes over", over)
		}
		n.batch = b
		n.apply()
	}
	return n
}

func (n *node) countKeys(from, to int) (count int) {
	for i := from; i < to; i++ {
		if n.do(args(fmt.Sprintf("EXISTS key:%d", i))) == ":1\r\n" {
			count++
		}
	}
	return count
}

func TestEvictionKeepsHotKeys(t *testing.T) {
	for _, by := range []EvictionOrder{EvictLRU, EvictLFU, EvictLRM, EvictTTL} {
		for _, volatile := range []bool{false, true} {
			n := evictHalf(t, Eviction{Volatile: volatile, By: by})
			if hot := n.countKeys(0, 200); hot < 195 {
				t.Errorf("policy %d, volatile %v: %d of 200 used keys are left", by, volatile, hot)
			}
			if cold := n.countKeys(200, 2000); cold < 500 || cold > 950 {
				t.Errorf("policy %d, volatile %v: %d of 1800 other keys are left", by, volatile, cold)
			}
			if volatile && n.do(args("EXISTS forever")) != ":1\r\n" {
				t.Errorf("policy %d: a key without a deadline is gone", by)
			}
		}
	}
	if hot := evictHalf(t, Eviction{By: EvictRandom}).countKeys(0, 200); hot < 60 || hot > 140 {
		t.Errorf("at random, %d of 200 are left", hot)
	}
}

// A key that was written after it was chosen stays.
func TestEvictionSparesChangedKeys(t *testing.T) {
	n := newNode(t)
	n.do(args("SET a 1"))
	n.do(args("SET b 1"))
	var b BatchWriter
	if n.e.Evict(&b, Eviction{By: EvictRandom}, 1<<20, 1, n.nowMs) != 1 {
		t.Fatal("nothing to evict")
	}
	n.do(args("SET a 2"))
	n.batch = b
	n.apply()
	if got := n.do(args("MGET a b")); got != "*2\r\n$1\r\n2\r\n$-1\r\n" {
		t.Errorf("%q", got)
	}
	if n.e.CanEvict(Eviction{Volatile: true, By: EvictLRU}) || !n.e.CanEvict(Eviction{By: EvictLRU}) {
		t.Error("there is one key, and it has no deadline")
	}
}

// What another node has read counts as used.
func TestEvictionCountsReadsOnOtherNodes(t *testing.T) {
	here, there := newCache(t), newCache(t)
	for _, n := range []*node{here, there} {
		for i := range 500 {
			n.do(args(fmt.Sprintf("SET key:%d x", i)))
		}
		n.nowMs += 5000
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		there.e.View(0, Lookup([]byte("get")), args(fmt.Sprintf("GET key:%d", r.IntN(50))), there.nowMs, Discard, 0)
	}
	here.e.Used(there.e.TakeUsed(), here.nowMs)
	var b BatchWriter
	here.e.Evict(&b, Eviction{By: EvictLRU}, here.e.MemoryUsed()*3/4, 20, here.nowMs)
	here.batch = b
	here.apply()
	if hot, all := here.countKeys(0, 50), here.countKeys(0, 500); hot < 48 || all > 400 {
		t.Errorf("%d of 50 used keys are left, and %d of 500 in all", hot, all)
	}
}

// A lower limit is reached in short steps, however many keys have to go.
func TestEvictionGoesInSmallSteps(t *testing.T) {
	tier.Medium(t)
	eachPolicy(t, func(t *testing.T, p Eviction) {
		c := newLimitedCache(t, p, 1<<30)
		for i := range 20_000 {
			c.add(0, "SET key:%d x PX 1000000", i)
		}
		c.turn()
		for c.limit = c.e.MemoryUsed() / 2; c.e.MemoryUsed() > c.limit; {
			before := c.e.data.lenOf(0)
			c.turn()
			if n := before - c.e.data.lenOf(0); n == 0 || n > 2*eviction.StepKeys {
				t.Fatalf("a step has evicted %d keys", n)
			}
		}
		if used := c.e.MemoryUsed(); used < c.limit*99/100 {
			t.Errorf("%d bytes are left of %d", used, c.limit)
		}
	})
}

// Steps grow if writers displace more keys than short steps remove, steadily or in bursts.
func TestEvictionStepsGrowWithWriteRate(t *testing.T) {
	tier.Medium(t)
	const burst = 300_000 // bytes, for which about 4,000 keys must go
	for _, policy := range []Eviction{{By: EvictLRU}, {By: EvictRandom}, {By: EvictLRU, Volatile: true},
		{By: EvictTTL, Volatile: true}} {
		for _, period := range []int{1, 3} {
			c := newLimitedCache(t, policy, 1<<30)
			for i := range 40_000 {
				c.add(0, "SET key:%d x PX 1000000", i)
			}
			c.turn()
			c.limit = c.e.MemoryUsed()
			for turn := range 8 * period {
				if turn%period == 0 {
					c.add(0, "SET large:%d %s PX 2000000", turn, strings.Repeat("x", burst))
				}
				c.turn()
				if c.e.MemoryUsed() > c.limit+3*burst {
					t.Fatalf("%+v: %d bytes too many after %d turns", policy, c.e.MemoryUsed()-c.limit, turn)
				}
			}
		}
	}
}

// BenchmarkEvictionStep chooses and removes the keys of one step, among two million.
func BenchmarkEvictionStep(b *testing.B) {
	n := newNode(b)
	n.e.TrackUse(true)
	next := 0
	fill := func() {
		for ; n.e.data.lenOf(0) < 2_000_000; n.settle() {
			for range eviction.StepKeys {
				next++
				n.batch.Command(0, args(fmt.Sprintf("SET key:%d x EX 9999", next*7919%100_000_007)))
			}
		}
	}
	for name, p := range map[string]Eviction{"allkeys": {By: EvictLRU}, "volatile": {By: EvictLRU, Volatile: true}} {
		b.Run(name, func(b *testing.B) {
			fill()
			n.e.eviction.chooser = eviction.Chooser{}
			var times []time.Duration
			for b.Loop() {
				began := time.Now()
				n.e.Evict(&n.batch, p, n.e.MemoryUsed(), 10, n.nowMs)
				n.apply()
				times = append(times, time.Since(began))
			}
			slices.Sort(times)
			b.ReportMetric(float64(times[len(times)/2].Microseconds()), "median-µs")
		})
	}
}

// Whoever follows the commands loses the same keys.
func TestEvictionIsPropagatedToReplicas(t *testing.T) {
	n := newCache(t)
	n.batch.Feed(FeedOn)
	n.apply()
	n.do(args("SET a 1"))
	from := n.e.FeedLog().Last()
	if n.e.Evict(&n.batch, Eviction{By: EvictRandom}, 1, 1, n.nowMs) != 1 {
		t.Fatal("nothing was evicted")
	}
	n.apply()
	if got, want := string(n.e.FeedLog().After(from)), "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"; got != want {
		t.Errorf("the feed has %q, want %q", got, want)
	}
}
