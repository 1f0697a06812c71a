package core

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func (n *node) partition() {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Cut()
	n.apply()
	if got := string(n.reply.out); got != "+OK\r\n" || !n.e.IsCut() {
		n.t.Fatalf("Cut: %s", got)
	}
}

func (n *node) digest() string {
	n.reply.out = n.reply.out[:0]
	n.e.View(0, DebugCommand([]byte("digest")), args("DEBUG DIGEST"), n.nowMs, &n.reply, 0)
	return string(n.reply.out)
}

func (n *node) partitionKeys(keys int) {
	n.t.Helper()
	n.batch.Divide(keys)
	n.apply()
}

// handOverSlotRange hands the slot range that contains key over to another shard, and returns the range's number.
func (n *node) handOverSlotRange(key string) (part int) {
	n.t.Helper()
	part = PartOf(SlotOf([]byte(key)))
	if got := n.handOverDB(uint64(part), part); got != "+OK" || n.e.IsHere(part) {
		n.t.Fatalf("%s, here %v", got, n.e.IsHere(part))
	}
	return part
}

// A command whose keys share a hash slot must behave the same in a partitioned database as in an unpartitioned one,
// whether or not the keys have been moved into their slot ranges yet.
func TestPartitionedDatabaseBehavesLikeUnpartitionedDatabase(t *testing.T) {
	rnd, key := testRand(t), regexp.MustCompile(`^k\d$`)
	var all []*Command
	for _, c := range Commands() {
		// Bitmap commands and SETRANGE are left out, because they can create values of hundreds of megabytes.
		if c.Do != nil && len(c.Keys) > 0 && c.Name != "setrange" && c.Flags&CatBitmap == 0 &&
			c.Name != "foxtail|changes" { // A partitioned database has no change streams.
			all = append(all, c)
		}
	}
	for range 12 {
		whole, cut := newNode(t), newNode(t)
		for i := range 400 {
			switch {
			case i == 100:
				cut.partition()
				whole.batch.Command(1, args("PING"))
				whole.apply()
			case i > 100 && i%7 == 0:
				cut.partitionKeys(1 + i/200*10)
				whole.batch.Command(1, args("PING"))
				whole.apply()
			}
			c := all[rnd.IntN(len(all))]
			// Partitioning would end the blocked call in only one of the engines.
			if i < 100 && c.Flags&Blocking != 0 {
				continue
			}
			a := randomArgs(rnd, c)
			tag := strconv.Itoa(rnd.IntN(3))
			for j := 1; j < len(a); j++ {
				if key.Match(a[j]) {
					a[j] = []byte("{" + tag + "}" + string(a[j]))
				}
			}
			cmd, fault := whole.e.Resolve(a)
			if fault == "" {
				_, fault = SlotFor(cmd, a)
				if fault != "" || strings.HasPrefix(cmd.Name, "sort") &&
					slices.ContainsFunc(a, func(b []byte) bool { return strings.Contains(string(b), "*") }) {
					continue
				}
			}
			if got, want := cut.do(a), whole.do(a); got != want {
				t.Fatalf("%.300q\n got %q\nwant %q", a, got, want)
			}
		}
		for cut.e.Undivided() > 0 {
			cut.partitionKeys(3)
		}
		if got, want := cut.doInDB(0, "DBSIZE"), whole.doInDB(0, "DBSIZE"); got != want {
			t.Errorf("%s keys, want %s", got, want)
		}
		cut.e.Detach()
		if cut.digest() != whole.digest() {
			t.Fatal("the data is different")
		}
	}
}

// Commands on all of database 0 must find both the keys that are already in their slot ranges, and the keys that
// partitioning has not reached yet.
func TestDatabaseWideCommandsSeeAllPartitions(t *testing.T) {
	n := newNode(t)
	want := map[string]bool{}
	for i := range 500 {
		key := "key:" + strconv.Itoa(i)
		want[key] = true
		n.doInDB(0, "SET "+key+" x")
	}
	n.partition()
	n.partitionKeys(200)
	if got := n.e.Undivided(); got != 300 {
		t.Fatalf("%d keys are undivided, want 300", got)
	}
	scan := func(cursor string, divide bool) (keys int) {
		seen := map[string]bool{}
		for {
			words := strings.Fields(n.doInDB(0, "SCAN "+cursor+" COUNT 7"))
			for _, w := range words[3:] {
				if want[w] {
					seen[w] = true
				}
			}
			if divide {
				n.partitionKeys(5)
			}
			if cursor = words[2]; cursor == "0" {
				return len(seen)
			}
		}
	}
	check := func(keys int, cursor string) {
		t.Helper()
		n.wantInDB(0, "DBSIZE", ":"+strconv.Itoa(keys))
		if got := strings.Count(n.doInDB(0, "KEYS *"), "key:"); got != keys {
			t.Errorf("KEYS finds %d keys, want %d", got, keys)
		}
		if got := scan(cursor, false); got != keys {
			t.Errorf("SCAN finds %d keys, want %d", got, keys)
		}
		if got := n.doInDB(0, "RANDOMKEY"); !want[strings.Fields(got)[1]] {
			t.Errorf("RANDOMKEY: %s", got)
		}
	}
	check(500, "0")
	if got := scan("0", true); got != 500 {
		t.Errorf("SCAN finds %d keys while the database is divided", got)
	}
	for n.e.Undivided() > 0 {
		n.partitionKeys(100)
	}
	check(500, "0")
	n.wantInDB(0, "KEYS key:1", "*1 $5 key:1")
	part := n.handOverSlotRange("key:1")
	left := 0
	for key := range want {
		if PartOf(SlotOf([]byte(key))) != part {
			left++
		}
	}
	check(left, ScanOwn)
	n.wantInDB(0, "KEYS key:1", "*0")
	elsewhereAt := strconv.FormatUint(uint64(part-PartsFrom+1)<<scanPositionBits, 10)
	n.wantInDB(0, "SCAN "+elsewhereAt, unownedReply)
	if got := ScanPart([]byte(elsewhereAt)); got != part {
		t.Errorf("the scan is in part %d, want %d", got, part)
	}
	n.wantInDB(0, "FLUSHDB", unownedReply) // The slot range may not have arrived at the other shard yet.
	n.batch.Forget(uint64(part), part)
	n.apply()
	n.wantInDB(0, "FLUSHDB", "+OK")
	n.wantInDB(0, "DBSIZE", ":0")
}

// Once database 0 is partitioned, a command, transaction or script may use only keys of one hash slot, even if all slot
// ranges are on the same shard.
func TestPartitionedDatabaseRejectsCrossSlotAccess(t *testing.T) {
	n := newNode(t)
	n.wantInDB(0, "MSET a 1 b 2 {a}2 3", "+OK")
	n.wantInDB(3, "MSET a 3 b 3", "+OK")
	watched := []Watch{{DB: 0, Key: []byte("a"), Index: n.e.Applied()},
		{DB: 0, Key: []byte("absent{a}"), Index: n.e.Applied()}}
	n.partition()
	queue := func(lines ...string) (queued []Queued) {
		for _, line := range lines {
			queued = append(queued, Queued{Args: args(line)})
		}
		return queued
	}
	crossSlot := "-" + string(ErrCrossSlot)
	eval := func(db int, script string, keys ...string) string {
		n.reply.out = n.reply.out[:0]
		a := [][]byte{[]byte("EVAL"), []byte(script), []byte(strconv.Itoa(len(keys)))}
		for _, key := range keys {
			a = append(a, []byte(key))
		}
		n.batch.Command(db, a)
		n.apply()
		return strings.TrimSpace(strings.ReplaceAll(string(n.reply.out), "\r\n", " "))
	}
	check := func() {
		t.Helper()
		n.wantInDB(0, "MGET a b", crossSlot)
		n.wantInDB(0, "MGET a {a}2", "*2 $1 1 $1 3")
		n.wantInDB(3, "MGET a b", "*2 $1 3 $1 3")
		n.wantInDB(0, "SWAPDB 0 3", "-"+string(errSwapPartitioned))
		n.wantInDB(0, "SORT {a}none BY {a}*", "*0")
		for _, pattern := range []string{"w*", "*{a}", "w*->{a}"} {
			n.wantInDB(0, "SORT a BY "+pattern, "-ERR BY option of SORT denied in cluster mode when keys formed by "+
				"the pattern may be in different slots.")
		}
		for _, test := range [][2]string{
			{n.exec(nil, queue("GET a", "GET b")...), crossSlot},
			{n.exec(watched, queue("GET b")...), crossSlot},
			{n.exec(watched, queue("GET a", "GET {a}2")...), "*2 $1 1 $1 3"},
			{eval(0, "return redis.call('GET', KEYS[1])", "a"), "$1 1"},
			{eval(0, "return redis.call('GET', '{a}2')", "a"), "$1 3"},
			{eval(0, "return redis.call('GET', 'b')", "a"),
				"-ERR Script attempted to access keys that do not hash to the same slot"},
			{eval(0, "return redis.call('GET', 'b')"),
				"-ERR Script attempted to access keys that do not hash to the same slot"},
			{eval(3, "return redis.call('GET', 'b')", "a"), "$1 3"},
		} {
			if got, _, _ := strings.Cut(test[0], " script: "); got != test[1] {
				t.Errorf("got %s, want %s", got, test[1])
			}
		}
	}
	check()
	for n.e.Undivided() > 0 {
		n.partitionKeys(1)
	}
	watched[0].Index, watched[1].Index = n.e.Applied(), n.e.Applied()
	check()
	part := n.handOverSlotRange("a")
	n.wantInDB(0, "GET a", unownedReply)
	n.wantInDB(0, "GET b", "$1 2")
	n.wantInDB(0, "MGET a b", crossSlot)
	if got := n.exec(watched, queue("GET {a}2")...); got != "*-1" {
		t.Errorf("a transaction whose keys have left: %s", got)
	}
	if got := n.exec(nil, queue("DBSIZE")...); got != "-"+string(errCrossShard) {
		t.Errorf("DBSIZE of a part: %s", got)
	}
	n.wantInDB(3, "COPY a b DB 0 REPLACE", ":1")
	n.wantInDB(3, "COPY b a DB 0 REPLACE", "-"+string(errCrossShard))
	again, err := Restore(Options{}, bytes.NewReader(snapshotBytes(t, n.e)))
	if err != nil || !again.IsCut() || again.IsHere(part) || !again.IsHere(part+1) {
		t.Errorf("the snapshot: %v", err)
	}
}

// WATCH must detect a change of its key during partitioning, whether or not the key has been moved into its slot range
// yet.
func TestWatchDetectsWritesDuringPartitioning(t *testing.T) {
	for _, change := range []string{"SET a 2", "DEL a", "PEXPIREAT a 1", ""} {
		n := newNode(t)
		n.wantInDB(0, "MSET a 1 b 1", "+OK")
		w := []Watch{{Key: []byte("a"), Index: n.e.Applied()}}
		n.partition()
		want := "*1 $1 1"
		if change != "" {
			n.doInDB(0, change)
			want = "*-1"
		}
		n.partitionKeys(1)
		if got := n.exec(w, Queued{Args: args("GET a")}); got != want {
			t.Errorf("after %q: %s, want %s", change, got, want)
		}
	}
}

// If database 0 was never partitioned, a shard owns all its slot ranges exactly if the shard owns the database.
func TestUnpartitionedDatabaseKeepsAllPartsOnItsShard(t *testing.T) {
	for _, away := range []bool{false, true} {
		option := DefaultOptions()
		option.NoDatabases = away
		if e := New(option); e.IsHere(PartsFrom) == away || e.IsHere(Numbers-1) == away {
			t.Errorf("without databases %v: the first part is here %v, the last %v", away, e.IsHere(PartsFrom),
				e.IsHere(Numbers-1))
		}
	}
}

// A shard gives away all of database 0, and later receives one slot range of it. The shard must not keep any of its old
// keys.
func TestReturningPartitionHasNoStaleKeys(t *testing.T) {
	n := newNode(t)
	n.wantInDB(0, "SET a old", "+OK")
	n.handOverDB(1, 0)
	n.batch.Receive(2, PartOf(SlotOf([]byte("a"))))
	n.apply()
	if left := n.e.Undivided(); left != 0 || !n.e.IsCut() || n.e.Followed().Move != 2 {
		t.Errorf("%d keys are left to be divided; it follows %+v", left, n.e.Followed())
	}
}

func TestPartitioningMovesTheLastKey(t *testing.T) {
	n := newNode(t)
	n.wantInDB(0, "MSET a 1 b 1 c 1", "+OK")

	n.partition()
	for range 3 {
		n.partitionKeys(1)
	}

	n.wantInDB(0, "DBSIZE", ":3")
}
