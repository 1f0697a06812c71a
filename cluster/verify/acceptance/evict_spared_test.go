package acceptance

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

const cacheLimit = 512 << 10

var evictingPolicies = strings.Fields(`allkeys-lru allkeys-lfu allkeys-lrm allkeys-random
	volatile-lru volatile-lfu volatile-lrm volatile-random volatile-ttl`)

// Under each eviction policy, a cache must stay within maxmemory and accept all writes, although it also holds data
// that cannot be evicted, such as locks and change streams. The engine's tests cover each kind of such data separately.
func TestCacheRespectsMaxmemoryWithUnevictableKeys(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		c := harness.Start(t, nodes, "--maxmemory", strconv.Itoa(cacheLimit), "--appendonly", "no")
		at := c.Nodes[nodes-1]
		spared := addSparedKeys(t, c.Nodes[0])
		for _, policy := range evictingPolicies {
			do(t, at, "CONFIG", "SET", "maxmemory-policy", policy)
			for _, values := range []struct{ size, atOnce int }{{cacheLimit / 5, 1}, {200, 350}} {
				what := fmt.Sprintf("%d nodes, %s, values of %d bytes", nodes, policy, values.size)
				for round := range rounds(8, 16, 100) {
					prefix := fmt.Sprint(policy, values.size, ":", round)
					for _, reply := range sendSets(t, at, prefix, values.size, values.atOnce) {
						if reply.IsError() {
							t.Fatalf("%s: %s", what, reply.Str)
						}
					}
				}
				for _, n := range c.Nodes {
					n.WaitFor(what, func() error { return countsAtMost(n, cacheLimit) })
				}
			}
		}
		if got := sendAtOnce(t, at, [][]string{append([]string{"EXISTS"}, spared...)})[0].Int; int(got) != len(spared) {
			t.Errorf("%d nodes: of %d keys that must stay, there are %d", nodes, len(spared), got)
		}

		// A long change stream cannot be evicted, so it eventually fills the memory, and writes fail with OOM.
		do(t, at, "FOXTAIL", "CHANGES", "changes", "MATCH", "*", "MAXLEN", "100000")
		for round := 0; ; round++ {
			replies := sendSets(t, at, fmt.Sprint("last:", round), 2000, 20)
			if strings.HasPrefix(replies[0].Str, "OOM ") {
				break
			}
			if err := countsAtMost(at, 2*cacheLimit); err != nil {
				t.Fatalf("%d nodes: writes are not refused: %v", nodes, err)
			}
		}
		do(t, at, "XTRIM", "changes", "MAXLEN", "0")
		if got := do(t, at, "SET", "k", "x"); got != "OK" {
			t.Errorf("%d nodes: there is room again, and SET gets %s", nodes, got)
		}
	}
}

// addSparedKeys adds held locks, expired locks, blocked clients, a change stream and stored replies of ONCE. It returns
// the keys that must never be evicted.
func addSparedKeys(t *testing.T, n *harness.Node) []string {
	session := do(t, n, "ONCE", "NEW")
	commands := [][]string{{"FOXTAIL", "CHANGES", "changes", "MATCH", "*", "MAXLEN", "10"}}
	spared := []string{"changes"}
	for i := range 300 {
		commands = append(commands, []string{"LOCK", fmt.Sprint("over:", i), "1"},
			[]string{"ONCE", session, strconv.Itoa(i + 1), "GET", "nothing"})
	}
	for i := range 50 {
		spared = append(spared, fmt.Sprint("held:", i))
		commands = append(commands, []string{"LOCK", spared[i+1], "3600000"})
	}
	for _, reply := range sendAtOnce(t, n, commands) {
		if reply.IsError() {
			t.Fatal(reply.Str)
		}
	}
	for _, waits := range [][]string{{"LOCK", "held:0", "1000", "BLOCK", "0"}, {"BLPOP", "queue", "0"}} {
		conn, err := harness.Dial(n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		if err := conn.Send(waits...); err != nil {
			t.Fatal(err)
		}
	}
	return spared
}

func sendSets(t *testing.T, n *harness.Node, prefix string, size, keys int) []client.Value {
	commands, value := make([][]string, keys), strings.Repeat("x", size)
	for i := range commands {
		commands[i] = []string{"SET", fmt.Sprint(prefix, ":", i), value, "EX", "3600"}
	}
	return sendAtOnce(t, n, commands)
}

// sendAtOnce sends commands as a pipeline, and returns their replies.
func sendAtOnce(t *testing.T, n *harness.Node, commands [][]string) []client.Value {
	t.Helper()
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var request []byte
	for _, c := range commands {
		request = client.AppendCommand(request, c...)
	}
	if _, err := conn.Write(request); err != nil {
		t.Fatal(err)
	}
	replies := make([]client.Value, len(commands))
	for i := range replies {
		if replies[i], err = conn.Receive(); err != nil {
			t.Fatal(err)
		}
	}
	return replies
}

// countsAtMost returns an error if the memory that the node counts toward maxmemory exceeds bytes.
func countsAtMost(n *harness.Node, bytes int) error {
	v, err := harness.Ask(n.Addr(), "INFO", "memory")
	if err != nil {
		return err
	}
	field := func(name string) int {
		_, rest, _ := strings.Cut(v.Str, "\n"+name+":")
		text, _, _ := strings.Cut(rest, "\r")
		number, notNumber := strconv.Atoi(text)
		if notNumber != nil {
			err = fmt.Errorf("INFO has no %s: %q", name, v.Str)
		}
		return number
	}
	if counted := field("used_memory") - field("mem_not_counted_for_evict"); err == nil && counted > bytes {
		err = fmt.Errorf("%s has %d bytes of data", n.Name, counted)
	}
	return err
}
