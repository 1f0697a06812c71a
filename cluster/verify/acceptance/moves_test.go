package acceptance

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// movingDB is the database that moves in these tests.
const movingDB = "3"

// movedWriter is a client that appends increasing numbers to a list in movingDB through any node, and records the
// acknowledged numbers.
type movedWriter struct {
	key     string
	acked   []int
	longest time.Duration // the longest time between two replies
	failed  int
}

func (w *movedWriter) run(nodes []*harness.Node, stop *atomic.Bool) {
	var conn *process.Conn
	last := time.Now()
	for i := 0; !stop.Load(); i++ {
		if conn == nil {
			c, err := process.Dial(nodes[rand.IntN(len(nodes))].Addr())
			if err != nil {
				continue
			}
			if v, err := c.Do("SELECT", movingDB); err != nil || v.IsError() {
				c.Close()
				continue
			}
			conn = c
		}
		v, err := conn.Do("RPUSH", w.key, strconv.Itoa(i))
		if err != nil || v.IsError() {
			w.failed++
			conn.Close()
			conn = nil
			continue
		}
		w.acked = append(w.acked, i)
		w.longest, last = max(w.longest, time.Since(last)), time.Now()
	}
	if conn != nil {
		conn.Close()
	}
}

// check verifies that the list contains each acknowledged number exactly once and in order.
func (w *movedWriter) check(t *testing.T, n *harness.Node) {
	t.Helper()
	var got []int
	for _, e := range inMovingDB(t, n, []string{"LRANGE", w.key, "0", "-1"}).Elems {
		i, err := strconv.Atoi(e.Str)
		if err != nil {
			t.Fatalf("%s: %v", w.key, err)
		}
		got = append(got, i)
	}
	if err := checkAppends(got, w.acked); err != nil {
		t.Errorf("%s: %v", w.key, err)
	}
}

// checkAppends checks a list to which one client has appended rising numbers. A write of unknown outcome may be
// missing, and may take effect after later writes, which the client has sent on another connection. No write may take
// effect twice, or before a write that was acknowledged earlier.
func checkAppends(got, acked []int) error {
	if len(acked) == 0 {
		return errors.New("no write was acknowledged")
	}
	seen := map[int]bool{}
	for at, i := range got {
		switch {
		case seen[i]:
			return fmt.Errorf("%d is there twice: %v", i, got[max(0, at-5):at+1])
		case len(acked) > 0 && i > acked[0]:
			return fmt.Errorf("the acknowledged %d is missing before %d: %v", acked[0], i, got[at:min(len(got), at+5)])
		case len(acked) > 0 && i == acked[0]:
			acked = acked[1:]
		}
		seen[i] = true
	}
	if len(acked) > 0 {
		return fmt.Errorf("%d acknowledged writes are missing, from %d on", len(acked), acked[0])
	}
	return nil
}

func TestCheckAppends(t *testing.T) {
	acked := []int{0, 2, 3} // The outcome of write 1 is unknown.
	for _, got := range [][]int{{0, 2, 3}, {0, 1, 2, 3}, {0, 2, 1, 3}, {0, 2, 3, 1}} {
		if err := checkAppends(got, acked); err != nil {
			t.Errorf("%v: %v", got, err)
		}
	}
	for _, got := range [][]int{{}, {0, 2}, {0, 3}, {0, 3, 2}, {1, 0, 2, 3}, {0, 2, 2, 3}, {0, 1, 2, 1, 3}} {
		if checkAppends(got, acked) == nil {
			t.Errorf("%v is accepted", got)
		}
	}
}

// moveDB moves movingDB to the shard to, and waits until the move has finished.
func moveDB(t *testing.T, n *harness.Node, to int) {
	t.Helper()
	harness.Within(t, harness.WaitMax, "FOXTAIL MOVE", func() error {
		v, err := harness.Ask(n.Addr(), "FOXTAIL", "MOVE", "DB", movingDB, "TO", strconv.Itoa(to))
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		return err
	})
	waitMoved(t, n)
}

// waitMoved waits until no move between shards is in progress.
func waitMoved(t *testing.T, n *harness.Node) {
	t.Helper()
	if err := process.WaitMoves(n.Addr()); err != nil {
		t.Fatal(err)
	}
}

// writeWhileMoving starts four writers to movingDB. The function stop ends the writers and waits for them.
func writeWhileMoving(c *harness.Cluster) (writers []movedWriter, stop func()) {
	var over atomic.Bool
	var all sync.WaitGroup
	writers = make([]movedWriter, 4)
	for i := range writers {
		writers[i].key = fmt.Sprint("list", i)
		all.Go(func() { writers[i].run(c.Nodes, &over) })
	}
	return writers, func() {
		over.Store(true)
		all.Wait()
	}
}

// A database moves back and forth between two shards while clients write to it through all nodes.
//
//ci:race
func TestDatabaseMoveLosesAndRefusesNoWrites(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	writers, stop := writeWhileMoving(c)
	began := time.Now()
	for i := range rounds(2, 4, 4) {
		moveDB(t, c.Nodes[i], 2-i%2)
		t.Logf("move %d ended after %v", i+1, time.Since(began))
	}
	stop()
	for i := range writers {
		w := &writers[i]
		t.Logf("%s: %d writes, the longest pause %v", w.key, len(w.acked), w.longest)
		if w.failed > 0 {
			t.Errorf("%s: %d writes have failed", w.key, w.failed)
		}
		w.check(t, c.Nodes[i])
	}
	cancelMove(t, c)
}

// cancelMove requests a move to shard 2 while that shard is paused, and cancels it with a move back to shard 1. The
// database must stay on shard 1 with its data.
func cancelMove(t *testing.T, c *harness.Cluster) {
	t.Helper()
	inMovingDB(t, c.Nodes[0], []string{"SET", "a", "1"})
	for _, n := range c.Nodes[3:] {
		n.Pause()
	}
	for _, to := range []string{"2", "1"} {
		do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", movingDB, "TO", to)
	}
	for _, n := range c.Nodes[3:] {
		n.Signal(syscall.SIGCONT)
	}
	waitMoved(t, c.Nodes[0])
	v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
	if err != nil || len(v.Elems) != 2 || len(v.Elems[0].Field("databases").Elems) != 1 {
		t.Errorf("the database is not on shard 1: %v, %v", v, err)
	}
	if v := inMovingDB(t, c.Nodes[4], []string{"GET", "a"}); v.Str != "1" {
		t.Errorf("it has %v", v)
	}
}

// A move must finish even while clients write to the database as fast as they can.
func TestDatabaseMovesUnderLoad(t *testing.T) {
	tier.Slow(t)
	c := harness.Start(t, 1)
	n := c.Add("--shard", "2")
	keys := rounds(10_000, 40_000, 40_000)
	inMovingDB(t, n, manyKeys(keys)...)
	var stop atomic.Bool
	var all sync.WaitGroup
	var written, longest atomic.Int64
	for i := range 6 { // The last two clients write to database 5, which must not move.
		all.Go(func() { writeBatches(t, c.Nodes[i%2], []string{movingDB, "5"}[i/4], i, &stop, &written, &longest) })
	}
	for i := range rounds(2, 4, 4) {
		before, began := written.Load(), time.Now()
		longest.Store(0)
		moveDB(t, n, 2-i%2)
		t.Logf("move %d took %v, with %d writes; the longest pause was %v", i+1, time.Since(began), written.Load()-before, time.Duration(longest.Load()))
	}
	stop.Store(true)
	all.Wait()
	moveDB(t, n, 2)
	// After the restart, the node replays its log from the beginning, when its shard had no database yet.
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n.Start()
	n.WaitReady()
	if v := inMovingDB(t, c.Nodes[0], []string{"DBSIZE"}); v.Int != int64(keys)+4 {
		t.Errorf("there are %d keys", v.Int)
	}
}

// writeBatches sends pipelines that increment a counter until stop is set, and checks each reply.
func writeBatches(t *testing.T, n *harness.Node, db string, client int, stop *atomic.Bool, written, longest *atomic.Int64) {
	conn, err := process.Dial(n.Addr())
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close()
	if _, err := conn.Do("SELECT", db); err != nil {
		t.Error(err)
		return
	}
	const batch = 100
	for number := int64(0); !stop.Load(); written.Add(batch) {
		began := time.Now()
		for range batch {
			if err := conn.Send("INCR", fmt.Sprint("number", client)); err != nil {
				t.Error(err)
				return
			}
		}
		for range batch {
			number++
			if v, err := conn.Receive(); err != nil || v.Int != number {
				t.Errorf("%v, %v, not %d", v, err, number)
				return
			}
		}
		longest.Store(max(longest.Load(), int64(time.Since(began))))
	}
}

// leaderOf returns the leader of a shard, or nil if the shard has none.
func leaderOf(nodes []*harness.Node, shard int) *harness.Node {
	for _, n := range nodes {
		v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
		if err != nil || len(v.Elems) < shard {
			continue
		}
		leader := v.Elems[shard-1].Field("leader").Str
		i := slices.IndexFunc(nodes, func(n *harness.Node) bool { return n.Addr() == leader })
		if i >= 0 {
			return nodes[i]
		}
	}
	return nil
}

// The leader of the source shard or of the target shard is killed at a random point of a move. The move must finish,
// and no acknowledged write may be lost.
func TestDatabaseMovesWhileLeadersDie(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	const keys = 10_000
	inMovingDB(t, c.Nodes[0], manyKeys(keys)...)
	writers, stop := writeWhileMoving(c)
	began := time.Now()
	for i := range rounds(2, 6, 6) {
		harness.Within(t, harness.WaitMax, "a move begins", func() error {
			_, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "MOVE", "DB", movingDB, "TO", strconv.Itoa(2-i%2))
			// These errors mean that an earlier attempt with an unknown outcome has started the move.
			if err != nil && (strings.Contains(err.Error(), "is moving") || strings.Contains(err.Error(), "is on shard")) {
				return nil
			}
			return err
		})
		time.Sleep(time.Duration(rand.IntN(300)) * time.Millisecond) // Choose a random point of the move.
		if n := leaderOf(c.Nodes, 1+rand.IntN(2)); n != nil {
			n.Kill()
			n.Start()
		}
		waitMoved(t, c.Nodes[0])
		t.Logf("move %d ended after %v", i+1, time.Since(began).Round(time.Millisecond))
	}
	stop()
	for i := range writers {
		w := &writers[i]
		t.Logf("%s: %d writes, %d have failed, the longest pause %v", w.key, len(w.acked), w.failed, w.longest)
		w.check(t, c.Nodes[i])
	}
	if v := inMovingDB(t, c.Nodes[0], []string{"DBSIZE"}); v.Int != keys+int64(len(writers)) {
		t.Errorf("there are %d keys, not %d", v.Int, keys+len(writers))
	}
}

// inMovingDB runs commands in movingDB, and returns the last reply.
func inMovingDB(t *testing.T, n *harness.Node, commands ...[]string) (v client.Value) {
	t.Helper()
	c, err := process.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Timeout = harness.WaitMax
	for _, args := range append([][]string{{"SELECT", movingDB}}, commands...) {
		if v, err = c.Do(args...); err != nil || v.IsError() {
			t.Fatalf("%.100q: %v %v", args, v, err)
		}
	}
	return v
}

// manyKeys returns MSET commands that create n keys, in batches of 1,000.
func manyKeys(n int) (commands [][]string) {
	for i := 0; i < n; i += 1000 {
		args := []string{"MSET"}
		for j := range 1000 {
			args = append(args, fmt.Sprint("key", i+j), strings.Repeat("v", 200))
		}
		commands = append(commands, args)
	}
	return commands
}
