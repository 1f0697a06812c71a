package acceptance

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// movesFrom returns the progress lines of FOXTAIL SHARDS for the databases that are moving away from a shard.
func movesFrom(t *testing.T, n *harness.Node, shard int) (text string) {
	t.Helper()
	v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
	if err != nil || len(v.Elems) < shard {
		t.Fatalf("%v, %v", v, err)
	}
	for _, move := range v.Elems[shard-1].Field("moves").Elems {
		text += move.Str + "\n"
	}
	return text
}

// shardOfMoving returns the shard on which FOXTAIL SHARDS lists movingDB, or 0 if the reply names none.
func shardOfMoving(n *harness.Node) int {
	v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
	if err != nil {
		return 0
	}
	for i, shard := range v.Elems {
		for _, db := range shard.Field("databases").Elems {
			if strconv.FormatInt(db.Int, 10) == movingDB {
				return i + 1
			}
		}
	}
	return 0
}

// recoverLast kills two of the three nodes of shard 2, removes them, and runs foxtail recover on the remaining node,
// c.Nodes[5].
func recoverLast(t *testing.T, c *harness.Cluster) {
	t.Helper()
	last := c.Nodes[5]
	v, err := harness.Ask(c.Nodes[3].Addr(), "RAFT", "SERVER", "LIST")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes[3:5] {
		n.Kill()
	}
	for _, m := range v.Elems {
		for _, n := range c.Nodes[3:5] {
			if m.Field("address").Str == n.Addr() {
				removeWithoutQuorum(t, c.Nodes[0], m.Field("id").Str)
			}
		}
	}
	last.Start()
	last.WaitFor("it has heard of that", func() error {
		v, err := harness.Ask(last.Addr(), "FOXTAIL", "SHARDS")
		if err == nil && (len(v.Elems) < 2 || len(v.Elems[1].Field("nodes").Elems) > 1) {
			err = errors.New("it has not")
		}
		return err
	})
	if err := last.Stop(); err != nil {
		t.Fatal(err)
	}
	recoverDir(t, 0, "--yes", last.Dir)
	last.Start()
}

// A database moves to shard 2 while one node of that shard is paused and receives none of the keys. The other two nodes
// are then lost. After a recovery from the node that was paused, the database must still have all its keys.
func TestDatabaseReturnsFromALostShard(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	const keys = 2000
	inMovingDB(t, c.Nodes[0], manyKeys(keys)...)
	last := c.Nodes[5]
	last.Pause()
	do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", movingDB, "TO", "2")
	harness.Within(t, harness.WaitMax, "the move waits for the node that hears nothing", func() error {
		if got := movesFrom(t, c.Nodes[1], 1); !strings.Contains(got, "waits for "+last.Addr()) || !strings.Contains(got, "RAFT SERVER REMOVE") {
			return errors.New(got)
		}
		return nil
	})
	t.Logf("the database is on shard %d, and FOXTAIL SHARDS says: %s", shardOfMoving(c.Nodes[0]), movesFrom(t, c.Nodes[0], 1))
	last.Kill()
	recoverLast(t, c)
	c.Nodes[0].WaitFor("the database has its keys", func() error {
		v, err := askMoving(c.Nodes[0], "DBSIZE")
		if err == nil && v.Int != keys {
			err = fmt.Errorf("%v", v)
		}
		return err
	})
	inMovingDB(t, c.Nodes[1], []string{"SET", "new", "1"})
}

// askMoving runs a command in movingDB. It returns errors instead of failing the test, because the database may be
// unavailable.
func askMoving(n *harness.Node, args ...string) (v client.Value, err error) {
	c, err := harness.Dial(n.Addr())
	if err != nil {
		return v, err
	}
	defer c.Close()
	if _, err = c.Do("SELECT", movingDB); err == nil {
		v, err = c.Do(args...)
	}
	return v, err
}

// The only survivor of the target shard has received all keys of a moving database, but has missed the last step of the
// move. After the recovery, no write that the source shard has acknowledged may be lost.
func TestSurvivorMissingLastMoveStepLosesNoWrites(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	const keys = 5000
	inMovingDB(t, c.Nodes[0], manyKeys(keys)...)
	var stop atomic.Bool
	var writers sync.WaitGroup
	var acked, before [4]atomic.Int64 // before counts the writes that were certainly acknowledged by the source shard.
	for i := range acked {
		writers.Go(func() { // These large writes keep the move from finishing at once.
			conn, err := harness.Dial(c.Nodes[i%3].Addr())
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			conn.Do("SELECT", movingDB)
			for value := strings.Repeat("v", 5000); !stop.Load(); {
				v, err := conn.Do("RPUSH", fmt.Sprint("list", i), value)
				if err != nil || v.IsError() {
					return
				}
				acked[i].Store(v.Int)
			}
		})
	}
	last := c.Nodes[5]
	do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", movingDB, "TO", "2")
	harness.Within(t, harness.WaitMax, "all keys are there", func() error {
		var now [4]int64
		for i := range acked {
			now[i] = acked[i].Load()
		}
		got, there, all := movesFrom(t, c.Nodes[0], 1), 0, 0
		if i := strings.Index(got, ": "); i >= 0 {
			fmt.Sscanf(got[i:], ": %d of %d keys copied", &there, &all)
		}
		if shardOfMoving(c.Nodes[0]) != 2 && (all == 0 || there < all) {
			for i, n := range now {
				before[i].Store(n)
			}
			return errors.New(got)
		}
		return nil
	})
	last.Pause()
	stop.Store(true)
	writers.Wait()
	harness.Within(t, harness.WaitMax, "the move has ended, or waits", func() error {
		if got := movesFrom(t, c.Nodes[0], 1); got != "" && !strings.Contains(got, "waits for") {
			return errors.New(got)
		}
		return nil
	})
	t.Logf("the database is on shard %d, after %d writes to the first list", shardOfMoving(c.Nodes[0]), before[0].Load())
	last.Signal(syscall.SIGKILL)
	last.WaitExit()
	recoverLast(t, c)
	c.Nodes[0].WaitFor("the keys are there", func() error {
		v, err := askMoving(c.Nodes[0], "DBSIZE")
		if err == nil && v.Int < keys {
			err = fmt.Errorf("%v", v)
		}
		return err
	})
	for i := range before {
		if v, err := askMoving(c.Nodes[0], "LLEN", fmt.Sprint("list", i)); err != nil || v.Int < before[i].Load() {
			t.Errorf("list%d has %v of %d elements: %v", i, v, before[i].Load(), err)
		}
	}
}
