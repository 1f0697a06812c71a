package copies

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// tightRedis is a Redis with keys of random sizes, and with little memory below its maxmemory.
type tightRedis struct {
	*testing.T
	random *rand.Rand
	addr   string
	conn   *harness.Conn

	keys         []string // the keys that the test can change, which are all but the filler
	largestBytes int
	freeBytes    int
}

func startTightRedis(t *testing.T, seed uint64) *tightRedis {
	r := &tightRedis{T: t, random: rand.New(rand.NewPCG(seed, 0)), addr: startSingleRedis(t).primaries[0]}
	r.conn = dial(t, r.addr)
	fill := []string{"MSET"} // After a script, Redis 6 could not be fenced.
	for i := range 3000 {
		fill = append(fill, fmt.Sprint("filler:", i), "1")
	}
	ask(t, r.conn, fill...)

	sizeMax := 100_000 << r.random.IntN(6)
	for total := 0; total < 12<<20; {
		size := 1 + r.random.IntN(sizeMax>>r.random.IntN(8))
		r.addKey(size)
		r.largestBytes = max(r.largestBytes, size)
		total += size
	}

	r.freeBytes = 1<<20 + r.random.IntN(3<<20)
	policies := []string{"allkeys-lru", "volatile-lru", "noeviction"}
	ask(t, r.conn, "CONFIG", "SET", "maxmemory-policy", policies[r.random.IntN(len(policies))])
	ask(t, r.conn, "CONFIG", "SET", "maxmemory", strconv.Itoa(r.figure("used_memory")+r.freeBytes))
	return r
}

// addKey adds a string or a list whose contents DUMP cannot compress.
func (r *tightRedis) addKey(size int) {
	contents := make([]byte, size)
	for i := range contents {
		contents[i] = byte(r.random.Uint32())
	}
	key := fmt.Sprint("key:", r.random.Uint64())
	r.keys = append(r.keys, key)

	if r.random.IntN(2) == 0 {
		ask(r.T, r.conn, "SET", key, string(contents))
	} else { // The first elements say nothing about the size of this list.
		ask(r.T, r.conn, "RPUSH", key, "a", "b", "c", "d", "e", "f", string(contents))
	}
	ask(r.T, r.conn, "EXPIRE", key, "100000")
}

func (r *tightRedis) figure(name string) int {
	n, err := strconv.Atoi(field(valueOf(r.T, r.conn, "INFO").Str, name))
	if err != nil {
		r.Fatalf("%s: %v", name, err)
	}
	return n
}

// run runs a foxtail command, and reports whether the command has succeeded. Meanwhile, keys change in a random order,
// without growing. The only permitted failure is the refusal of a key that nearly fills the free memory.
func (r *tightRedis) run(args ...string) (hasSucceeded bool) {
	tool := startToolInScript(r.T, args...)
	r.writeUntil(tool.exited)

	if evicted := r.figure("evicted_keys"); evicted > 0 {
		r.Fatalf("Redis had %d bytes free, and has evicted %d keys", r.freeBytes, evicted)
	}
	if tool.wait() == 0 {
		return true
	}
	tool.wantExit(exitNotPublished)
	tool.wantOutput("raise its maxmemory")
	if r.largestBytes < r.freeBytes/4 {
		r.Errorf("the command fails, although the largest key has %d of %d free bytes", r.largestBytes, r.freeBytes)
	}
	return false
}

// writeUntil fails the test if Redis refuses a write for any reason but the fence. Each key changes only once, so that
// the copy can catch up.
func (r *tightRedis) writeUntil(end <-chan struct{}) {
	unchanged := r.random.Perm(len(r.keys))
	for pacer := time.Tick(time.Millisecond); ; {
		select {
		case <-end:
			return
		case <-pacer:
		}

		commands := [][]string{{"SET", "filler:1", "1"}}
		if len(unchanged) > 0 {
			commands = append(commands, []string{"EXPIRE", r.keys[unchanged[0]], "100000"})
			unchanged = unchanged[1:]
		}
		for _, command := range commands {
			if reply, err := r.conn.Do(command...); reply.IsError() && !strings.HasPrefix(reply.Str, "NOREPLICAS") {
				r.Fatalf("Redis refuses a write: %s", reply.Str)
			} else if err != nil && !reply.IsError() {
				r.Fatal(err)
			}
		}
	}
}

//ci:redis6
//ci:redis8
//ci:valkey
func TestCopyNeverMakesRedisEvictKeysOrRefuseWrites(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	first, seeds := uint64(1), tier.Size(3, 8, 200)
	if *migrationSeed != 0 {
		first, seeds = *migrationSeed, 1
	}

	for seed := first; seed < first+uint64(seeds); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			source := startTightRedis(t, seed)
			keys := valueOf(t, source.conn, "DBSIZE").Int
			for _, command := range [][]string{{"import"}, {"migrate", "--cutover", "--max-pause", "1m"}} {
				target := startInMemory(t).Addr()
				if !source.run(append(command, source.addr, "--to", target)...) {
					continue
				}
				if copied := mustAsk(t, target, "DBSIZE").Int; copied != keys {
					t.Errorf("%s has copied %d of %d keys", command[0], copied, keys)
				}
			}
		})
	}
}
