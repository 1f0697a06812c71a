package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

func TestBlessRequiresLevel4(t *testing.T) {
	n := newNode(t)
	n.batch.Command(0, args("BLESS GET k"))
	n.batch.SetLevel(3)
	n.apply()
	if !strings.HasPrefix(string(n.reply.out), "-ERR unknown command") {
		t.Errorf("level 3: %q", n.reply.out)
	}
}

// The NO-EVICT flag of BLESS survives in RDB files of each format version. The file has the flags as they were when the
// snapshot began.
func TestBlessedKeysInRDBFiles(t *testing.T) {
	for _, other := range []string{"SADD other a", "SADDEX other EX 100 MEMBERS 1 a"} {
		n := newNode(t)
		n.want("SET k v EX 100", "+OK")
		n.want("SET plain v", "+OK")
		n.want("BLESS SET k NO-EVICT", ":1")
		n.want(other, ":1")
		s := n.e.Snapshot()
		n.want("BLESS CLEAR k NO-EVICT", ":1")
		n.want("BLESS SET plain NO-EVICT", ":1")
		var file bytes.Buffer
		_, err := s.WriteRDB(&file, false)
		s.Release()
		if err != nil {
			t.Fatal(err)
		}
		f, err := value.NewRDBFile(file.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		e := New(DefaultOptions())
		e.BeginLoading()
		all := func(*value.RDBRecord) (bool, error) { return true, nil }
		if err := e.LoadRDB(f, 1, func(read func()) { go read() }, all); err != nil {
			t.Fatal(err)
		}
		rec, _ := e.data.dbs[0].space.Get([]byte("k"))
		if blessed := e.Stats().BlessedKeys; blessed != 1 || !rec.Blessed() || DeadlineOf(rec) == 0 {
			t.Errorf("version %d: %d blessed; k: %v until %d", f.Version, blessed, rec.Blessed(), DeadlineOf(rec))
		}
	}
}

// More keys expire than one entry removes, so the expired key k is still stored when SET overwrites it without reading
// it. The new key must not inherit the NO-EVICT flag.
func TestOverwritingExpiredKeyClearsBlessFlag(t *testing.T) {
	n := newNode(t)
	for i := range 30_000 {
		n.batch.Command(0, args(fmt.Sprintf("SET first:%d v PX 10", i)))
	}
	n.want("SET k v PX 20", strings.Repeat("+OK ", 30_000)+"+OK")
	n.want("BLESS SET k NO-EVICT", ":1")
	n.nowMs += 100
	n.want("SET k w", "+OK")
	n.want("BLESS GET k", "*0")
}

func TestChangeStreamKeepsItsNoEvictFlag(t *testing.T) {
	n := newNode(t)
	n.want("DEL c", ":0") // The first batch raises the feature level.
	for _, line := range []string{"FOXTAIL CHANGES c MATCH x", "BLESS SET c NO-EVICT", "SWAPDB 0 1", "FLUSHDB"} {
		n.do(args(line))
	}
	n.want("BLESS GET c", "*1 $8 NO-EVICT")
}

// BLESS SCAN must find every blessed key both while database 0 is being partitioned and afterwards.
func TestBlessScanFindsAllKeysDuringPartitioning(t *testing.T) {
	n := newNode(t)
	for i := range 300 {
		n.do(args(fmt.Sprintf("SET k%d v", i)))
		if i%10 == 0 {
			n.want(fmt.Sprintf("BLESS SET k%d NO-EVICT", i), ":1")
		}
	}
	n.batch.Cut()
	for range 2 {
		n.batch.Divide(200)
		n.apply()
		found, calls := 0, 0
		for cursor := "0"; calls == 0 || cursor != "0"; calls++ {
			reply := strings.Fields(n.do(args("BLESS SCAN " + cursor + " NO-EVICT COUNT 2")))
			cursor, found = reply[2], found+(len(reply)-4)/2
		}
		if blessed := n.e.Stats().BlessedKeys; found != 30 || blessed != 30 || calls < 5 {
			t.Errorf("%d calls have found %d of %d keys", calls, found, blessed)
		}
	}
}
