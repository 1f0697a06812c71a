package acceptance

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/load"
)

// Search queries at all nodes must be linearizable, like other reads, while the leader is killed. A restarted node must
// have its indexes again.
func TestQueriesStayConsistentDuringFailover(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	l := &underLoad{load.Start(load.Options{Addrs: c.Addrs(), Seed: seed, Rate: 2000, Searches: true}), t}
	waitQueries := func() {
		want := l.Report().Queries + 20
		within(t, harness.WaitMax, "queries", func() error {
			if got := l.Report().Queries; got < want {
				return fmt.Errorf("%d of %d", got, want)
			}
			return nil
		})
	}
	var killed *harness.Node
	for range rounds(1, 3, 10) {
		waitQueries()
		killed = c.Leader()
		killed.Kill()
		waitQueries()
		killed.Start()
	}
	l.end(killed)
}

// talk is a test connection that returns each reply as a string.
type talk struct {
	t    *testing.T
	conn *harness.Conn
}

func talkTo(t *testing.T, addr string) talk {
	t.Helper()
	conn, err := harness.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return talk{t, conn}
}

func (c talk) say(line string) string {
	c.t.Helper()
	v, err := c.conn.Do(strings.Fields(line)...)
	if err != nil && !v.IsError() {
		c.t.Fatalf("%s: %v", line, err)
	}
	return history.ReplyText(v)
}

func (c talk) want(line, part string) {
	c.t.Helper()
	if got := c.say(line); !strings.Contains(got, part) {
		c.t.Fatalf("%s: got %s, want %s", line, got, part)
	}
}

// Database 0 has a search index when it is partitioned and half of its slots move to another shard. All nodes must give
// the same replies as before, both during and after the move.
//
//ci:race
func TestSearchResultsSurviveSplitAndMove(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 0)
	var ports []string
	for i := range 2 {
		ports = append(ports, strconv.Itoa(harness.FreePort(t)))
		c.Add("--shard", strconv.Itoa(1+i), "--cluster-client-port", ports[i])
	}
	one, two := talkTo(t, c.Nodes[0].Addr()), talkTo(t, c.Nodes[1].Addr())
	two.want("FT.CREATE dens PREFIX 1 den: SCHEMA name TEXT region TAG rooms NUMERIC", "OK")
	for i := range 40 {
		name := []string{"fox", "fox,fox,owl", "owl,hare"}[i%3]
		two.want(fmt.Sprintf("HSET den:%d name %s region r%d rooms %d", i, name, i%7, i%5), "3")
	}
	before := map[string]string{}
	for _, line := range []string{
		"FT.SEARCH dens fox|owl WITHSCORES LIMIT 3 20", "FT.SEARCH dens @region:{r1|r2} SORTBY rooms DESC",
		"FT.TAGVALS dens region", "FT._LIST", "FT.SEARCH none *",
	} {
		before[line] = one.say(line)
	}
	same := func(at ...talk) {
		t.Helper()
		for line, want := range before {
			for _, client := range at {
				if got := client.say(line); got != want {
					t.Fatalf("%s: got %s, want %s", line, got, want)
				}
			}
		}
	}
	one.say("FOXTAIL BALANCE CUT")
	one.want("FOXTAIL MOVE SLOTS 0-511 TO 2", "") // This first slot range also holds the index definitions.
	within(t, harness.ManyCommitsMax, "the parts have moved", func() error {
		same(one, two)
		v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
		for _, shard := range v.Elems {
			if len(shard.Field("moves").Elems) > 0 || shard.Field("keys").Int == 0 {
				err = errors.New("not yet")
			}
		}
		return err
	})
	same(one, two, talkTo(t, "127.0.0.1:"+ports[0]), talkTo(t, "127.0.0.1:"+ports[1]))
	two.want("FT.INFO dens", "num_docs 40 ")

	one.want("MULTI", "OK")
	one.want("FT.SEARCH dens *", "QUEUED")
	one.want("EXEC", "CROSSSLOT")
	one.want("FT._RELAY 16 x FT._LIST", "unknown command")
	session := one.say("ONCE NEW")
	one.want("ONCE "+session+" 1 FT.ALIASADD homes dens", "OK")
	two.want("ONCE "+session+" 1 FT.ALIASADD homes dens", "OK")
	two.want("ONCE "+session+" 2 FT.DROPINDEX dens DD", "NOONCE")

	one.want("ACL SETUSER reader on nopass ~den:* +ft.search", "OK")
	one.want("ACL SETUSER stranger on nopass ~den:1* +@all", "OK")
	user := talkTo(t, c.Nodes[0].Addr())
	user.want("AUTH reader x", "OK")
	user.want("FT.SEARCH homes * LIMIT 0 0", "40")
	user.want("FT.DROPINDEX dens", "NOPERM")
	user.want("AUTH stranger x", "OK")
	user.want("FT.SEARCH dens *", "NOPERM")
	user.want("FT.DROPINDEX dens DD", "NOPERM")

	backup, restored := filepath.Join(t.TempDir(), "backup"), harness.NewNode(t, "restored")
	for _, args := range [][]string{
		{"backup", "--from", c.Nodes[0].Addr(), backup}, {"restore", backup, "--dir", restored.Dir},
	} {
		if out, err := child.Command(harness.Binary(t), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", args[0], err, out)
		}
	}
	restored.Start()
	same(talkTo(t, restored.Addr()))

	one.want("FT.DROPINDEX homes DD", "OK")
	two.want("DBSIZE", "0")
	two.want("FT.CREATE dens SCHEMA name TAG", "OK")
	two.want("FLUSHDB", "OK")
	one.want("FT.SEARCH dens *", "no such index")
}
