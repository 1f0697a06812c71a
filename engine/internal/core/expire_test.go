package core

import (
	"fmt"
	"testing"
)

type eventLog []string

func (l *eventLog) Event(ev Event) { *l = append(*l, fmt.Sprintf("%d %s %s", ev.DB, ev.Name, ev.Key)) }

// More keys expire at once than one entry removes. Every command must treat the remaining keys as absent, and Deadline
// must request further entries to remove them.
func TestExpiredKeysAreHiddenUntilRemoved(t *testing.T) {
	n := newNode(t)
	const keys = expiredPerEntry + 500
	for i := range keys {
		n.batch.Command(i%2, args(fmt.Sprintf("SET key:%d v PX 1000", i)))
	}
	n.apply()
	at, ok := n.e.Deadline()
	if !ok || at != n.nowMs+1000 {
		t.Fatalf("Deadline = %d %v, want %d", at, ok, n.nowMs+1000)
	}
	before := n.e.Applied()
	n.nowMs = at
	n.apply()
	left := n.e.data.dbs[0].len() + n.e.data.dbs[1].len()
	if left != keys-expiredPerEntry {
		t.Errorf("%d keys left after one entry, want %d", left, keys-expiredPerEntry)
	}
	for i := 1; i < keys; i += 2 {
		key := fmt.Appendf(nil, "key:%d", i)
		n.reply.out = n.reply.out[:0]
		n.e.View(1, Lookup([]byte("get")), [][]byte{nil, key}, n.nowMs, &n.reply, 0)
		if string(n.reply.out) != "$-1\r\n" {
			t.Fatalf("GET %s = %q after its deadline", key, n.reply.out)
		}
		if n.e.Unchanged([]Watch{{DB: 1, Key: key, Index: before}}) {
			t.Fatalf("%s has expired, but WATCH misses it", key)
		}
	}
	n.reply.out = n.reply.out[:0]
	for _, line := range []string{"KEYS *", "RANDOMKEY"} {
		cmd, _ := n.e.Resolve(args(line))
		n.e.View(1, cmd, args(line), n.nowMs, &n.reply, 0)
	}
	if got := string(n.reply.out); got != "*0\r\n$-1\r\n" {
		t.Errorf("KEYS and RANDOMKEY show keys past their deadline: %.100q", got)
	}
	for left > 0 {
		if at, ok = n.e.Deadline(); !ok || at > n.nowMs {
			t.Fatalf("Deadline = %d %v with %d keys left to remove", at, ok, left)
		}
		n.apply()
		left = n.e.data.dbs[0].len() + n.e.data.dbs[1].len()
	}
	if _, ok := n.e.Deadline(); ok || n.e.Stats().ExpiredKeys != keys {
		t.Errorf("a deadline is left, or %d keys counted as expired", n.e.Stats().ExpiredKeys)
	}
}

// The written keys have expired, but are still stored because more keys expired than one entry removes.
func TestWriteTreatsExpiredKeyAsMissing(t *testing.T) {
	n := newNode(t)
	for i := range expiredPerEntryMax {
		n.batch.Command(0, args(fmt.Sprintf("SET a%d v PX 1000", i)))
	}
	for i := range 4 {
		n.batch.Command(0, args(fmt.Sprintf("SET z%d v PX 1001", i)))
	}
	n.apply()
	n.nowMs += 5000
	n.want("APPEND z0 new", ":3")
	n.want("PTTL z0", ":-1")
	n.nowMs -= 5000 // the clock of a new leader may be behind
	n.want("SET z1 v XX", "$-1")
	n.want("SETRANGE z2 1 x", ":2")
	n.want("GETSET z3 w", "$-1")
	n.want("DBSIZE", ":3")
}

func TestCommandsEmitKeyspaceEvents(t *testing.T) {
	n := newNode(t)
	var got eventLog
	n.e.Listen(&got)
	for _, line := range []string{
		"SET a 1 EX 10", "GET a", "INCR a", "APPEND a x", "SETRANGE a 0 z", "RENAME a b", "COPY b c", "MOVE c 1",
		"PERSIST b",
		"GETEX b PX 1000", "DEL b nothing", "SET n 5 NX", "SET n 6 NX", "INCRBYFLOAT n 1", "GETDEL n", "MSET x 1 y 2",
		"EXPIRE x -1",
		"SETEX y 1 v", "FLUSHALL",
	} {
		n.do(args(line))
	}
	n.do(args("SET last 1 PX 5"))
	n.nowMs += 5
	n.apply()
	want := []string{
		"0 set a", "0 expire a", "0 incrby a", "0 append a", "0 setrange a", "0 rename_from a", "0 rename_to b",
		"0 copy_to c",
		"0 move_from c", "1 move_to c", "0 persist b", "0 expire b", "0 del b", "0 set n", "0 incrbyfloat n", "0 del n",
		"0 set x",
		"0 set y", "0 del x", "0 set y", "0 expire y", "0 flush ", "1 flush ", "0 set last", "0 expire last",
		"0 expired last",
	}
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("event %d\n got %q\nwant %q", i, got[min(i, len(got)):], want[min(i, len(want)):])
		}
	}
}

// OBJECT IDLETIME returns the seconds since a key's last write. The engine derives that time from a bounded list of
// (log index, time) marks, which get sparser with age.
func TestObjectIdletimeTracksLastWrite(t *testing.T) {
	n := newNodeWithSpreadHashes(t)
	n.do(args("SET old 1"))
	n.e.TrackUse(true, 0)
	for i := range 3 * timeMarksMax {
		n.nowMs += 1000
		n.do(args(fmt.Sprintf("SET k%d 1", i%50)))
	}
	if len(n.e.entry.indexTimes.samples) > timeMarksMax {
		t.Errorf("%d marks", len(n.e.entry.indexTimes.samples))
	}
	n.want("OBJECT IDLETIME k43", ":0")
	n.want("OBJECT IDLETIME k40", ":3")
	n.want("OBJECT IDLETIME old", fmt.Sprintf(":%d", 3*timeMarksMax))
	n.nowMs += 10_000
	n.want("OBJECT IDLETIME k40", ":13")
}

// Expiry visits only the databases that are marked as in use, so SWAPDB, MOVE and a restore must mark them too.
func TestKeysExpireInAnyDatabase(t *testing.T) {
	for _, line := range []string{"SWAPDB 0 9", "SWAPDB 9 0", "MOVE a 9"} {
		for _, restored := range []bool{false, true} {
			n := newNode(t)
			n.doInDB(0, "SET a 1 PX 100")
			n.doInDB(0, line)
			if restored {
				n.restore()
			}
			ms, ok := n.e.Deadline()
			n.nowMs += 200
			n.doInDB(0, "DEL other")
			if left := n.e.data.dbs[9].len(); !ok || left != 0 {
				t.Errorf("%s, restored %v: deadline %d %v, %d keys are left", line, restored, ms, ok, left)
			}
		}
	}
}
