package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// In these scenarios, maxmemory is 64 MB, and memory use may exceed it by up to 40 MB. A write of 48 MB to the full
// cache is therefore postponed until keys are evicted. The values are Bloom filters, which allocate their pages on
// demand, so the test itself needs little memory.
const (
	cacheKeys = 9 // each key takes 7 MB
	// Both scripts append their argument to a list, which therefore records the writes that have taken effect.
	smallScript = "return redis.call('rpush',KEYS[1],ARGV[1])"
	largeScript = `local length = redis.call('rpush',KEYS[1],ARGV[1])
		redis.call('bf.reserve','big',0.01,36000000) redis.call('del','big') return length`
)

// fillCache fills the cache with keys that the policy may evict.
func (c *scriptedClient) fillCache() {
	c.expect(history.OK, "CONFIG", "SET", "maxmemory", "64mb", "maxmemory-policy", "volatile-lru")
	c.expect(history.Null, "EVAL", `for i=1,ARGV[1] do
		redis.call('del',i) redis.call('bf.reserve',i,0.01,5200000) redis.call('expire',i,10000) end`,
		"0", strconv.Itoa(cacheKeys))
}

// faultsDuringEviction lists the faults that are injected while a large write waits for eviction to make room.
var faultsDuringEviction = []struct {
	name   string
	inject func(s scenario, leader, follower *proc)
}{
	{"no fault", func(scenario, *proc, *proc) {}},
	{"leader crashes", func(_ scenario, p, _ *proc) { p.crash(false) }},
	{"leader is cut off", func(s scenario, p, _ *proc) { s.cutOff(p) }},
	{"leader freezes", func(_ scenario, p, _ *proc) { p.pause(0) }},
	{"follower crashes", func(_ scenario, _, p *proc) { p.crash(false) }},
	{"follower is deaf", func(s scenario, _, p *proc) { s.faults.cutPaths(p, true, false, s.faults.others(p)...) }},
}

// Two clients at each node send numbered writes without waiting for replies. Several batches of a connection are
// therefore in flight when a large write, of that connection or another one, is postponed until keys are evicted.
func TestPostponedWritesTakeEffectOnceAndInOrder(t *testing.T) {
	tier.Medium(t)
	for i := range tier.Size(2, 12, 200) {
		l := layout{mode: []Mode{Always, Memory, EverySec, No}[i%4], nodes: 3, seedOffset: i}
		t.Run(fmt.Sprint(l.mode, "-", i), func(t *testing.T) {
			play(t, l, func(s scenario) {
				for round, fault := range faultsDuringEviction {
					t.Logf("%s: %v", fault.name, s.streamPostponedWrites(round))
				}
			})
		})
	}
}

// streamPostponedWrites sends numbered writes while it injects faultsDuringEviction[round], and checks the replies. It
// returns the number of replies of each kind.
func (s scenario) streamPostponedWrites(round int) map[string]int {
	const writes = 40
	leader, follower, _ := s.voters(1)
	s.connect(leader).fillCache()
	s.runFor(time.Second) // All nodes learn of the limit.
	var clients []*scriptedClient
	for _, p := range slices.Repeat(s.load.procs(), 2) {
		clients = append(clients, s.connect(p))
	}
	random := s.rng("postponed", round)
	largeAt, faultAt := 1+random.IntN(5), 5+random.IntN(15)
	listOf := func(client int) string { return fmt.Sprint("list:", round, ":", client) }
	for n := range writes {
		for i, c := range clients {
			switch key, number := listOf(i), strconv.Itoa(n); {
			case i < 3 && (n == largeAt || random.IntN(20) == 0):
				c.send([]string{"EVAL", largeScript, "1", key, number})
			case random.IntN(3) == 0:
				c.send([]string{"EVAL", smallScript, "1", key, number})
			default:
				c.send([]string{"RPUSH", key, number})
			}
		}
		s.runFor(time.Duration(random.IntN(6000)) * time.Microsecond)
		if n == faultAt {
			faultsDuringEviction[round].inject(s, leader, follower)
		}
	}
	s.runFor(time.Duration(random.IntN(12000)) * time.Millisecond)
	s.faults.endAll()
	for _, p := range []*proc{leader, follower} {
		p.resume()
		p.revive()
	}
	s.until("the cluster heals", healLimit, s.settled)
	s.until("every write has its reply", giveUpAfter, func() bool {
		return !slices.ContainsFunc(clients, func(c *scriptedClient) bool {
			return c.sock != nil && len(c.replies) < writes
		})
	})
	reader, kinds := s.connect(s.leader(1)), map[string]int{}
	for i, c := range clients {
		s.checkNumberedWrites(c.replies, strings.Fields(reader.do("LRANGE", listOf(i), "0", "-1"))[1:], kinds)
		c.hangUp()
	}
	if round == 0 && (kinds["acknowledged"] != writes*len(clients) ||
		reader.do("DBSIZE") == strconv.Itoa(cacheKeys+len(clients))) {
		s.failf("without a fault, keys must be evicted and all writes acknowledged, but the replies are %v", kinds)
	}
	return kinds
}

// checkNumberedWrites compares the replies of a connection with the numbers that its writes have appended to a list.
func (s scenario) checkNumberedWrites(replies, list []string, kinds map[string]int) {
	last := -1
	for _, text := range list {
		n, err := strconv.Atoi(text)
		if err != nil || n <= last {
			s.failf("writes took effect twice or out of order: %v", list)
		}
		last = n
	}
	for n, reply := range replies {
		kind, position := strings.Fields(reply)[0], slices.Index(list, strconv.Itoa(n))+1
		switch {
		case kind == "-UNCERTAIN" || kind == "-closed":
		case kind == "-OOM":
			s.failf("write %d was refused although eviction can make room: %s", n, reply)
		case kind[0] == '-' && position == 0:
		case reply == strconv.Itoa(position):
			kind = "acknowledged"
		default:
			s.failf("write %d has the reply %q, but the list is %v", n, reply, list)
		}
		kinds[kind]++
	}
}
