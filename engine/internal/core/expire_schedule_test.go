package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestLevelAndSweepDecideHowManyKeysExpire(t *testing.T) {
	tier.Medium(t)
	const keys = expiredPerEntryMax + 100
	for _, tt := range []struct{ level, sweep, removed, shown int }{
		{5, 0, 20_000, 100}, {6, 0, 256, 0}, {6, 777, 777, 0}, {6, 1 << 30, 20_000, 0},
	} {
		n := newNode(t)
		for i := range keys {
			n.batch.Command(0, args(fmt.Sprintf("SET %d v PX 10", i)))
		}
		n.batch.SetLevel(tt.level)
		n.apply()
		n.nowMs += 10
		if tt.sweep > 0 {
			n.batch.data = n.e.expiry.SweepEntry(tt.sweep)
		}
		n.apply()
		view := n.e.ReadView(0)
		stored := n.e.data.keyCount(0)
		live, frozen := stored-n.e.expiry.countUnremoved(0), stored-view.e.expiry.countUnremoved(0)
		view.Release()
		if keys-stored != tt.removed || live != tt.shown || frozen != tt.shown {
			t.Errorf("%+v: %d keys were removed; DBSIZE is %d, and %d on a view", tt, keys-stored, live, frozen)
		}
	}
}

func TestLeaseEndsAheadOfAnExpiryBacklog(t *testing.T) {
	n := newNode(t)
	for i := range 10 * expiredPerEntry {
		n.batch.Command(0, args(fmt.Sprintf("SET %d v PX 10", i)))
	}
	n.batch.Command(0, args("LOCK l 20"))
	n.batch.Command(0, args("LOCK l 20 BLOCK 0"))
	for _, tt := range []struct {
		passedMs int64
		blocked  int
	}{{0, 1}, {19, 1}, {1, 0}} {
		n.nowMs += tt.passedMs
		n.apply()
		if n.e.Blocked() != tt.blocked {
			t.Fatalf("%+v: %d calls are blocked", tt, n.e.Blocked())
		}
	}
}

// newNodeWithExpiryBacklog returns a node that has run the semicolon-separated commands in lines, 20 ms ago. The given
// number of other keys have expired since then, and are first in line for removal.
func newNodeWithExpiryBacklog(t *testing.T, keys int, lines string) *node {
	n := newNode(t)
	for i := range keys {
		n.batch.Command(0, args(fmt.Sprintf("SET %d v PX 10", i)))
	}
	for line := range strings.SplitSeq(lines, ";") {
		n.batch.Command(0, args(line))
	}
	n.apply()
	n.nowMs += 20
	n.apply()
	return n
}

func TestExpiryBacklogDoesNotAffectWrites(t *testing.T) {
	tier.Medium(t)
	const others = ";SET s 1;SADD set 1;RPUSH list 1;ZADD z 1 a;PFADD hll a;GEOADD geo 1 1 a"
	for _, line := range []string{
		"SET k w", "SET k w EX 9", "SET k w KEEPTTL", "SET k w NX", "SETEX k 9 w", "MSET a 1 k w", "MSETNX k w",
		"GETSET k w", "INCR k", "APPEND k w", "SETRANGE k 1 w", "SETBIT k 1 1", "BITOP NOT k s", "PFMERGE k hll",
		"RENAME s k", "RENAMENX s k", "COPY s k", "COPY s k REPLACE", "SUNIONSTORE k set", "SORT list STORE k",
		"ZRANGESTORE k z 0 -1", "ZUNIONSTORE k 1 z", "GEORADIUS geo 1 1 9 km STORE k", "LMOVE list k LEFT LEFT",
		"SMOVE set k 1", "HSET k f v", "SADD k 1", "RPUSH k 1", "ZADD k 1 a", "XADD k 1 f v", "JSON.SET k $ 1",
		"BF.ADD k 1", "VADD k VALUES 1 1 a", "LOCK k 99", "PERSIST k", "EXPIRE k 9", "DEL k", "MOVE k 1",
		"MSETEX 1 k w KEEPTTL", "HSETEX k FIELDS 1 f v", "FT.SUGADD k a 1",
	} {
		outcome := func(backlog int) string {
			n := newNodeWithExpiryBacklog(t, backlog, "SET k 5 PX 20"+others)
			replies := n.do(args(line)) + n.do(args("TYPE k")) + n.do(args("PTTL k")) + n.do(args("DBSIZE"))
			n.apply()
			return fmt.Sprintf("%q and %d expiries", replies, int(n.e.Stats().ExpiredKeys)-backlog)
		}
		if got, want := outcome(expiredPerEntry+expiredPerEntry/2), outcome(0); got != want {
			t.Errorf("%s: %s behind a backlog, want %s", line, got, want)
		}
	}
}

func TestExpiryBacklogAbortsAWatchingTransactionOnlyOnce(t *testing.T) {
	tier.Medium(t)
	for _, setup := range []string{"SET k v PX 20", "HSET k f v g w;HPEXPIRE k 20 FIELDS 1 f"} {
		// In database 0, the removal of another key with a similar hash could abort the retry.
		n := newNodeWithExpiryBacklog(t, 4*expiredPerEntry, setup+";MOVE k 1")
		for range 2 {
			n.exec([]Watch{{DB: 1, Key: []byte("k"), Index: n.e.Applied()}}, Queued{Args: args("INCR runs")})
		}
		n.want("GET runs", "$1 1")
	}
}

func TestExpiryBacklogIsEvictedBeforeLiveKeys(t *testing.T) {
	tier.Medium(t)
	n := newNodeWithExpiryBacklog(t, 8*expiredPerEntry, "MSET a 1 b 1 c 1 d 1 e 1 f 1 g 1 h 1 i 1 j 1 k 1 l 1")
	before := n.e.MemoryUsed()
	n.e.Evict(&n.batch, Eviction{By: EvictRandom}, before/4, 1, n.nowMs)
	n.apply()
	n.want("DBSIZE", ":12")
	if used, evicted := n.e.MemoryUsed(), n.e.Stats().EvictedKeys; used > before*3/4 || evicted != 0 {
		t.Errorf("%d of %d bytes are left, and %d keys count as evicted", used, before, evicted)
	}
}

func TestExpiryBacklogDoesNotHideLiveKeysFromRandomkey(t *testing.T) {
	n := newNodeWithExpiryBacklog(t, 20*expiredPerEntry, "SET k v")
	for range 10 {
		n.want("RANDOMKEY", "$1 k")
	}
}

func TestRandomkeyInTheLogFindsALiveKeyAmongExpiredKeys(t *testing.T) {
	tier.Medium(t)
	n := newNodeWithExpiryBacklog(t, 20*expiredPerEntry, "SET k v")
	n.e.OnLong(0, func(LongScript, bool) Verdict { return Keep })
	for range 3 {
		inScript, inExec := n.inScript("RANDOMKEY"), n.exec(nil, Queued{Args: args("RANDOMKEY")})
		if !strings.Contains(inScript, "k") || !strings.Contains(inExec, "k") {
			t.Errorf("RANDOMKEY replies %q in a script, and %q in a transaction", inScript, inExec)
		}
	}
}
