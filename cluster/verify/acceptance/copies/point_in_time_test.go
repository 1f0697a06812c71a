package copies

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Clients write while nodes are killed, most often the leader, which writes the archive. One client records the data at
// random times. A restore to the log entry of each such read must give exactly the recorded data.
func TestPointInTimeRestoreIsExactUnderLoadAndCrashes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	moments := tier.Size(1, 3, 20)
	dest, r := filepath.Join(t.TempDir(), "archive"), rand.New(rand.NewPCG(2, 2))
	c := harness.Start(t, 4, "--archive", dest)
	// The reader has its own node, so its log entries contain no commands of other clients.
	voters, reader := c.Nodes[:3], c.Nodes[3]
	stop := writeThrough(t, voters)
	conn, err := harness.Dial(reader.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	states := make([]string, moments)
	for i := range states {
		victim := voters[r.IntN(3)]
		if r.IntN(3) > 0 {
			victim = c.Leader()
		}
		for range r.IntN(300) { // Let a random amount of time pass.
			if _, err := conn.Do("INCR", "time"); err != nil {
				t.Fatal(err)
			}
		}
		victim.Kill()
		for range r.IntN(300) {
			if _, err := conn.Do("INCR", "time"); err != nil {
				t.Fatal(err)
			}
		}
		reader.WaitFor("a look", func() error {
			v, err := conn.Do("EVAL", "redis.call('incr', KEYS[1]) "+contentsScript, "1", fmt.Sprint("look:", i, ":"))
			states[i] = v.Str
			if err == nil && v.IsError() {
				err = errors.New(v.Str)
			}
			return err
		})
		victim.Start()
		victim.WaitReady()
	}
	stop()
	do(t, reader, "SET", "last", "1")
	within(t, harness.WaitMax, "the archive", func() error {
		out, err := child.Command(harness.Binary(t), "log", dest, "--keys", "last").CombinedOutput()
		if err != nil || !strings.Contains(string(out), `SET "last"`) {
			return fmt.Errorf("it lacks the last write: %v\n%s", err, out)
		}
		return nil
	})
	for i, state := range states {
		entry := ""
		for line := range strings.Lines(foxtail(t, 0, "log", dest, "--keys", fmt.Sprint("look:", i, ":"))) {
			// If the read was retried, the recorded state belongs to its last entry.
			if !strings.Contains(line, "[possible writer]") {
				entry = strings.Fields(line)[2]
			}
		}
		n := harness.NewNode(t, fmt.Sprint("restored ", i))
		said := foxtail(t, 0, "restore", dest, "--dir", n.Dir, "--at", entry)
		n.Start()
		n.WaitReady()
		if got := contents(t, n); got != state {
			t.Errorf("moment %d, entry %s, differs from what was seen: %s\n%s\nwant\n%s", i, entry, said, got, state)
		}
		n.Kill()
	}
}

// writeThrough starts one writing client for each node. The clients keep writing through node failures until stop is
// called.
func writeThrough(t *testing.T, nodes []*harness.Node) (stop func()) {
	var dbs []*client.Client
	for i := range nodes {
		var addrs []string
		for k := range nodes {
			addrs = append(addrs, nodes[(i+k)%len(nodes)].Addr())
		}
		db, err := client.Dial(t.Context(), addrs, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		dbs = append(dbs, db)
	}
	return repeat(t, len(nodes), func(i int, r *rand.Rand) error {
		var words []any
		for _, w := range randomWrite(r) {
			words = append(words, w)
		}
		_, err := dbs[i].Do(t.Context(), words...)
		if errors.As(err, new(*client.UncertainError)) {
			return nil
		}
		return err
	})
}
