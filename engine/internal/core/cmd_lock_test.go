package core

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// tokenOf returns the fencing token in a reply of LOCK.
func tokenOf(t *testing.T, reply string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.Trim(reply, ": \r\n"))
	if err != nil {
		t.Fatalf("LOCK replied %q", reply)
	}
	return n
}

// Waiting clients get a lock in arrival order, whichever node they use, and whether the lock is released or expires.
func TestLockIsFair(t *testing.T) {
	c := newBlockingNode(t)
	last := tokenOf(t, c.do(1, "LOCK l 1000"))
	var calls []uint64
	for i := range 50 {
		calls = append(calls, c.block(uint64(1+i%3), "LOCK l 1000 BLOCK 0"))
	}
	for i, call := range calls {
		if at, ok := c.e.Deadline(); i%2 == 1 && (!ok || at != c.nowMs+1000) {
			t.Fatalf("the next deadline is %d ms away", at-c.nowMs)
		}
		c.wantReply(call, "")
		if i%2 == 0 {
			c.do(2, fmt.Sprintf("DELIFEQ l %d", last))
		} else {
			c.nowMs += 1000
			c.apply(2)
		}
		if c.unblockedReplies[call] == nil {
			t.Fatalf("call %d is not served", i)
		}
		now := tokenOf(t, string(c.unblockedReplies[call].out))
		if now <= last {
			t.Fatalf("token %d after %d", now, last)
		}
		last = now
		if len(c.unblockedReplies) != i+1 {
			t.Fatalf("%d calls are served by %d releases", len(c.unblockedReplies), i+1)
		}
	}
}

// A waiter whose node may be dead does not get the lock, but keeps its position in the queue.
func TestLockSkipsWaitersOfAbsentNodes(t *testing.T) {
	c := newBlockingNode(t)
	c.do(1, "LOCK l 1000")
	dead, alive := c.block(2, "LOCK l 1000 BLOCK 0"), c.block(1, "LOCK l 1000 BLOCK 0")
	c.batch.Absent(2)
	c.apply(1)
	c.do(1, "DEL l")
	c.wantReply(dead, "")
	if c.unblockedReplies[alive] == nil {
		t.Error("nobody has the lock")
	}
	c.apply(2)
	c.do(1, "DEL l")
	if c.unblockedReplies[dead] == nil {
		t.Error("a process is back, and its call is not served")
	}
}

// Eviction must remove every key except the held locks, including locks that were extended by SET or PEXPIRE, swapped
// to another database, or restored from a snapshot.
func TestEvictionSparesLocks(t *testing.T) {
	for _, policy := range []Eviction{{By: EvictRandom}, {By: EvictLRU}, {By: EvictLRU, Volatile: true},
		{By: EvictTTL, Volatile: true}} {
		n := newCache(t)
		n.want("DEL l", ":0") // The first batch raises the feature level.
		for i := range 100 {
			got := tokenOf(t, n.do(args(fmt.Sprintf("LOCK l%d 500000", i))))
			switch i % 4 {
			case 1:
				n.want(fmt.Sprintf("SET l%d %d IFEQ %d PX 500001", i, got, got), "+OK")
			case 2:
				n.want(fmt.Sprintf("PEXPIRE l%d 500002", i), ":1")
			case 3:
				n.want(fmt.Sprintf("DEL l%d", i), ":1")
			}
		}
		for i := range 1000 {
			n.want(fmt.Sprintf("SET key:%d x PX 1000000", i), "+OK")
		}
		n.want("SWAPDB 0 1", "+OK")
		n.e = mustRestore(t, snapshotBytes(t, n.e))
		n.e.TrackUse(true, n.nowMs)
		n.want("SWAPDB 0 1", "+OK")
		for i := 0; n.e.CanEvict(policy); i++ {
			n.e.Evict(&n.batch, policy, 1<<20, 10, n.nowMs)
			if i == 1000 {
				break
			}
			n.apply()
		}
		if keys := n.do(args("DBSIZE")); keys != ":75\r\n" {
			t.Errorf("%+v leaves %s keys, want the 75 locks", policy, keys)
		}
		for i := range 100 {
			if i%4 != 3 {
				n.want(fmt.Sprintf("EXISTS l%d", i), ":1")
			}
		}
	}
}

// The long names of ended locks must not accumulate in memory, even while many other locks are held.
func TestLongNamesOfEndedLocksAreReclaimed(t *testing.T) {
	n := newNode(t)
	n.want("DEL l", ":0")
	for i := range 2000 {
		n.batch.Command(0, args(fmt.Sprintf("LOCK held%d 1000000", i)))
	}
	n.apply()
	most := 0
	for i := range 300 {
		name := fmt.Sprint(i) + strings.Repeat("x", 20_000)
		tokenOf(t, n.do(args("LOCK "+name+" 1000000")))
		n.want("DEL "+name, ":1")
		most = max(most, n.e.locks.len()-2000)
	}
	if most > 20 {
		t.Errorf("up to %d names of 20 kB are kept", most)
	}
}

func TestReleasedLockStateIsReclaimed(t *testing.T) {
	n := newNode(t)
	n.want("DEL l", ":0")
	for i := range 50 {
		n.do(args(fmt.Sprintf("LOCK held%d 1000000", i)))
	}
	for i := range 5000 {
		n.do(args(fmt.Sprintf("LOCK l%d 1000000", i)))
		n.do(args(fmt.Sprintf("DEL l%d", i)))
	}
	if got := n.e.locks.len(); got < 50 || got > 150 {
		t.Errorf("%d locks are known, 50 are held", got)
	}
}

// Fencing tokens must keep increasing and stay below 2^53, even if the clock jumps far ahead and then back.
func TestFencingTokensIncreaseWithAnyClock(t *testing.T) {
	n := newNode(t)
	n.want("DEL l", ":0")
	last := tokenOf(t, n.do(args("LOCK l 1000")))
	for _, ms := range []int64{testStartMs + 5, 1 << 61, testStartMs} {
		n.nowMs = ms
		if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: ms, SetsClock: true},
			oneReply{&n.reply}); err != nil {
			t.Fatal(err)
		}
		n.do(args("DEL l"))
		got := tokenOf(t, n.do(args("LOCK l 1000")))
		if got <= last || got >= 1<<53 {
			t.Errorf("token %d after %d, at %d", got, last, ms)
		}
		last = got
	}
}

// Lock metadata moves with its database to another shard. On that shard, held locks stay exempt from eviction, and
// fencing tokens keep increasing.
func TestLocksMoveWithTheirDatabase(t *testing.T) {
	from, to := newNode(t), newNode(t)
	from.nowMs += 3_600_000 // The source shard's clock is an hour ahead.
	from.want("DEL l", ":0")
	held := tokenOf(t, from.do(args("LOCK l 1000")))
	last := tokenOf(t, from.do(args("LOCK m 1000")))
	from.want("DEL m", ":1")
	to.want(fmt.Sprintf("SET l %d PX 1000", held), "+OK")
	for range 2 {
		from.e.locks.pack(0, func(piece []byte) {
			for d := decoderOf(piece); d.more(); {
				to.e.locks.unpack(0, d)
			}
		})
	}
	if rec, found := to.e.data.dbs[0].space.Get([]byte("l")); !found || !to.e.locks.isHeldLock(rec) {
		t.Error("a lock can be evicted where it has arrived")
	}
	if got := tokenOf(t, to.do(args("LOCK n 1000"))); got <= last {
		t.Errorf("token %d after %d", got, last)
	}
}

func TestEveryChangeOfALocksDeadlineWaitsForAnFsync(t *testing.T) {
	for command, want := range map[string]int{
		"PEXPIRE l 9000": 1, "PEXPIRE l 0": 1, "PERSIST l": 1, "GETEX l PX 9000": 1, "GETEX l PXAT 1": 1,
		"PERSIST other": 0,
	} {
		c := newBlockingNode(t)
		tokenOf(t, c.do(1, "LOCK l 1000"))
		c.do(1, "SET other 1 PX 1000")
		got := 0
		c.e.OnPromise(func(bool) { got++ })
		c.do(1, command)
		if got != want {
			t.Errorf("%s held its reply back %d times, want %d", command, got, want)
		}
	}
}

func TestLockWaiterWakesWhenTheLastElementExpires(t *testing.T) {
	for _, lines := range [][]string{
		{"HSET l f v", "HPEXPIRE l 1000 FIELDS 1 f"},
		{"SADD l m", "SPEXPIRE l 1000 MEMBERS 1 m"},
	} {
		c := newBlockingNode(t)
		for _, line := range lines {
			c.do(1, line)
		}
		call := c.block(1, "LOCK l 1000 BLOCK 0")
		c.nowMs += 1000
		c.apply(1)
		if c.unblockedReplies[call] == nil {
			t.Fatalf("after %q, the call is not served", lines)
		}
		tokenOf(t, string(c.unblockedReplies[call].out))
	}
}

// newNodeWithLocks returns a node at the given feature level that holds one lock in each of the given databases. The
// key of a lock is the number of its database.
func newNodeWithLocks(t *testing.T, level int, dbs ...int) *node {
	n := newNode(t)
	n.e = New(Options{Level: level})
	n.batch.SetLevel(level)
	n.apply()
	for _, db := range dbs {
		n.batch.Command(db, args(fmt.Sprintf("LOCK %d 600000", db)))
	}
	n.batch.SetLevel(level)
	n.apply()
	return n
}

// heldLocks returns the keys that count as held locks after a reload, among those of newNodeWithLocks.
func heldLocks(t *testing.T, e *Engine) (keys string) {
	e = mustRestore(t, snapshotBytes(t, e))
	for db := range e.data.dbsInUse {
		key := strconv.Itoa(db)
		if space := e.data.dbs[db].space; space != nil {
			if rec, found := space.Get([]byte(key)); found && e.locks.isHeldLock(rec) {
				keys += key
			}
		}
	}
	return keys
}

// Both shards grant their locks in the same millisecond, so the locks have the same token. The second move repeats that
// token without a key.
func TestLocksWithTheSameTokenStayHeldAfterTwoMoves(t *testing.T) {
	for level, want := range map[int]string{feature.MovedLocksStayHeld - 1: "", feature.MovedLocksStayHeld: "13"} {
		from, to := newNodeWithLocks(t, level, 3), newNodeWithLocks(t, level, 1)
		to.batch.Command(3, args(fmt.Sprintf("SET 3 %d", from.e.locks.lastToken)))
		to.batch.SetLevel(level)
		to.apply()
		for _, db := range []int{3, 4} {
			from.e.locks.pack(db, func(piece []byte) {
				for d := decoderOf(piece); d.more(); {
					to.e.locks.unpack(db, d)
				}
			})
		}
		if got := heldLocks(t, to.e); got != want {
			t.Errorf("level %d: the held locks are %q, want %q", level, got, want)
		}
	}
}

func TestLocksStayHeldWhenARestoreMergesShards(t *testing.T) {
	for _, level := range []int{feature.MovedLocksStayHeld - 1, feature.MovedLocksStayHeld} {
		first, second := newNodeWithLocks(t, level, 1), newNodeWithLocks(t, level, 5, 0, 2)
		into, from := &Gathered{Engine: first.e}, &Gathered{Engine: second.e}
		for number := 2; number < Numbers; number++ {
			if number == 5 { // This lock has the same token as the lock of the first shard.
				continue
			}
			if err := into.Absorb(from, number); err != nil {
				t.Fatal(err)
			}
		}
		first.e.Detach()

		if got := heldLocks(t, first.e); got != "012" || first.e.locks.lastToken != second.e.locks.lastToken {
			t.Errorf("level %d: the held locks are %q, and the last token is %d", level, got, first.e.locks.lastToken)
		}
	}
}
