package acceptance

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// vectorOf returns the VALUES arguments of a pseudorandom vector that depends only on i.
func vectorOf(i int) string {
	r, text := rand.New(rand.NewPCG(1, uint64(i))), "VALUES 12"
	for range 12 {
		text += " " + strconv.Itoa(r.IntN(200)-100)
	}
	return text
}

// addVectors adds the elements with the numbers in the range [from, to) to a vector set, in one pipeline.
func (c talk) addVectors(key string, from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		if err := c.conn.Send(strings.Fields(fmt.Sprintf("VADD %s %s e%d EF 40", key, vectorOf(i), i))...); err != nil {
			c.t.Fatal(err)
		}
	}
	for i := from; i < to; i++ {
		if v, err := c.conn.Receive(); err != nil || v.IsError() {
			c.t.Fatalf("VADD of %d: %v, %v", i, v, err)
		}
	}
}

// waitForLinks waits until a node has added all vectors to its graph index. The time for that depends on the graph's
// size and on the machine, so the time limit applies to each decrease of the pending links, and not to the whole graph.
func waitForLinks(n *harness.Node, countPending func() (int, error)) {
	for fewest := math.MaxInt; fewest > 0; {
		n.WaitFor("fewer pending links", func() error {
			pending, err := countPending()
			if err != nil {
				return err
			}
			if pending >= fewest {
				return fmt.Errorf("%d are pending", pending)
			}
			fewest = pending
			return nil
		})
	}
}

// sameGraph checks that all nodes give the same replies to VLINKS for 20 elements, starting at number from, and to 20
// approximate searches. It returns those replies.
func sameGraph(t *testing.T, key string, from int, nodes ...*harness.Node) (graph string) {
	t.Helper()
	for _, n := range nodes {
		waitForLinks(n, func() (int, error) {
			v, err := harness.Ask(n.Addr(), "VINFO", key)
			if err == nil && len(v.Elems) == 0 {
				err = errors.New("the set does not exist")
			}
			return int(v.Field("links-pending").Int), err
		})
		c, got := talkTo(t, n.Addr()), ""
		for i := from; i < from+20; i++ {
			links := c.say(fmt.Sprintf("VLINKS %s e%d", key, i))
			if !strings.Contains(links, "e") {
				t.Fatalf("%s: e%d has no links: %s", n.Name, i, links)
			}
			got += links + c.say(fmt.Sprintf("VSIM %s %s WITHSCORES COUNT 5 EF 5", key, vectorOf(-i))) + "\n"
		}
		if graph != "" && got != graph {
			t.Fatalf("%s replies\n%s\nand %s\n%s", n.Name, got, nodes[0].Name, graph)
		}
		graph = got
	}
	return graph
}

// The leader is killed right after many VADDs, while it is still building the graph index. The new leader must finish
// the graph. All nodes must then have the same graph, including the restarted node and a node that is restored from a
// backup's log.
//
//ci:quiet Linking the vectors keeps all cores busy.
func TestVectorGraphSurvivesLeaderFailure(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--vector-set-links-from", "100")
	leader, client := c.Leader(), talkTo(t, c.Followers()[0].Addr())
	run := func(args ...string) string {
		t.Helper()
		out, err := child.Command(harness.Binary(t), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", args[0], err, out)
		}
		return string(out)
	}
	backup, restored := filepath.Join(t.TempDir(), "backup"), harness.NewNode(t, "restored")
	client.addVectors("v", 0, 200)
	run("backup", "--from", leader.Addr(), backup)
	size := 20_000
	client.addVectors("v", 200, size)
	leader.Kill()
	c.Leader()
	client.want("VSIM v "+vectorOf(size-1)+" COUNT 1", fmt.Sprint("e", size-1))
	for i := range size / 8 {
		client.want(fmt.Sprint("VREM v e", i), "1")
	}
	leader.Start()
	graph := sameGraph(t, "v", size/2, c.Nodes...)

	run("backup", "--from", c.Leader().Addr(), backup)
	if log := run("log", backup); !strings.Contains(log, `(links in the vector set "v", `) {
		t.Errorf("the log shows no links: %.500s", log)
	}
	run("restore", backup, "--dir", restored.Dir)
	restored.Start()
	if sameGraph(t, "v", size/2, restored) != graph {
		t.Error("the backup has another graph")
	}
}

// One vector set moves to another shard with its database, and another one with its hash slot. Exact searches must be
// correct throughout, and the new shard must build the graph index.
//
//ci:quiet Linking the vectors keeps all cores busy.
func TestVectorSetsMove(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 0)
	for _, shard := range []string{"1", "2", "2"}[:rounds(2, 3, 3)] {
		c.Add("--shard", shard, "--vector-set-links-from", "100")
	}
	size, client := 50_000, talkTo(t, c.Nodes[0].Addr())
	// The function move keeps adding and removing vectors during a move. It compares the search results with those of
	// an identical set that stays in database 2.
	stays := talkTo(t, c.Nodes[0].Addr())
	stays.want("SELECT 2", "OK")
	move := func(command string) {
		t.Helper()
		stays.say("DEL v")
		n := size
		for _, to := range []talk{client, stays} {
			to.addVectors("v", 0, n)
		}
		client.want(command, "OK")
		c.Nodes[0].WaitFor("the move", func() error {
			for _, to := range []talk{client, stays} {
				to.addVectors("v", n, n+1)
				to.say(fmt.Sprint("VREM v e", n-size))
			}
			n++
			v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
			for _, shard := range v.Elems {
				if len(shard.Field("moves").Elems) > 0 {
					err = errors.New("not yet")
				}
			}
			query := "VSIM v " + vectorOf(n-1) + " WITHSCORES TRUTH"
			client.want(query, stays.say(query))
			return err
		})
		client.want("VCARD v", strconv.Itoa(size))
	}
	client.want("SELECT 1", "OK")
	move("FOXTAIL MOVE DB 1 TO 2")
	client.want("SELECT 0", "OK")
	client.say("FOXTAIL BALANCE CUT")
	slot, _ := strconv.Atoi(strings.TrimLeft(client.say("CLUSTER KEYSLOT v"), ":"))
	move(fmt.Sprintf("FOXTAIL MOVE SLOTS %d-%d TO 2", slot/512*512, slot/512*512+511))
	sameGraph(t, "v", size-20, c.Nodes...)
	for _, n := range c.Nodes[1:] {
		waitForLinks(n, func() (int, error) { return infoNumber(n, "vector_links_pending") })
		n.WaitFor("the links of both sets", func() error {
			info := do(t, n, "INFO", "stats")
			if !strings.Contains(info, "vector_links_pending:0\r") || strings.Contains(info, "vector_link_edits:0\r") {
				return errors.New(info)
			}
			return nil
		})
	}
}
