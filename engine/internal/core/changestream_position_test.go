package core

import (
	"fmt"
	"strings"
	"testing"
)

// cutOff returns an engine that goes on where n was when it had applied so many entries, as after a restored backup.
// Its clock may be wrong.
func (n *node) cutOff(entries int, clockMs int64, marked bool) *node {
	n.t.Helper()
	m := newNode(n.t)
	for _, entry := range n.log[:entries] {
		if err := m.e.Apply(entry, oneReply{Discard}); err != nil {
			n.t.Fatal(err)
		}
	}
	m.nowMs = clockMs
	if marked {
		m.gap()
	}
	return m
}

func (n *node) gap() {
	n.t.Helper()
	entry := Entry{Index: n.e.Applied() + 1, Term: 2, UnixMs: n.nowMs, Seed: 1 << 40, Data: GapBatch()}
	if err := n.e.Apply(entry, oneReply{Discard}); err != nil {
		n.t.Fatal(err)
	}
}

// The entry is written as soon as all nodes know gaps, whatever else the leader's program knows.
func TestGapIsRecordedOnceAllNodesSupportGaps(t *testing.T) {
	e := New(Options{Level: 3})
	if err := e.Apply(Entry{Index: 1, Term: 1, Data: GapBatch()}, oneReply{Discard}); err != nil {
		t.Error(err)
	}
}

// other is in, but with another seed than the first history has.
func (n *node) other(line string) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Command(0, args(line))
	entry := Entry{Index: n.e.Applied() + 1, Term: 2, UnixMs: n.nowMs, Seed: (n.e.Applied() + 77) * 15485863,
		Data: n.batch.Bytes()}
	if err := n.e.Apply(entry, oneReply{&n.reply}); err != nil {
		n.t.Fatal(err)
	}
	n.batch.Reset()
	return strings.ReplaceAll(string(n.reply.out), "\r\n", " ")
}

// Whoever has read what is gone hears of it, wherever the clock stands after the loss: also if new changes come at the
// same time as those that are gone, and also if nobody knows of the loss. If an entry speaks of it, all hear of it, as
// they may have read keys that are changed back.
func TestChangeStreamPositionsInLostHistoryReportLoss(t *testing.T) {
	for _, clock := range []int64{0, 3, 1000, 1_000_000} {
		for _, known := range []bool{false, true} {
			n := newNode(t)
			n.in(0, "DEL none")
			first := idOf(n.in(0, "FOXTAIL CHANGES changes MATCH k*"))
			n.in(0, "SET k1 right")
			kept := string(n.changes().Last.Append(nil))
			at := len(n.log)
			var gone []string
			for i := range 20 {
				n.nowMs += int64(i) % 3
				n.in(0, fmt.Sprintf("SET k%d mistake", i))
				gone = append(gone, string(n.changes().Last.Append(nil)))
			}
			m := n.cutOff(at, testStartMs+clock, known)
			now := idOf(m.in(0, "FOXTAIL CHANGES changes MATCH k*"))
			for i := range 30 {
				reads := func(place string, trimmed bool) {
					t.Helper()
					if got := m.in(0, "XREAD STREAMS changes "+place); strings.HasPrefix(got, "-TRIMMED ") != trimmed {
						t.Fatalf("clock %d, known %v, after %d new changes: reading on after %s: %.200s", clock, known,
							i, place, got)
					}
				}
				for _, place := range gone {
					reads(place, true)
				}
				reads(first, known)
				reads(kept, known)
				reads(now, false)
				reads("0", false)
				reads(fmt.Sprint(m.nowMs+5000), true)
				m.nowMs += int64(i) % 2
				m.other(fmt.Sprintf("SET k%d new", i))
			}
		}
	}
}

func idOf(reply string) string { return strings.Fields(reply)[1] }

// Times are places, but for those before a loss.
func TestChangeStreamAcceptsTimestampsUnlessBeforeALoss(t *testing.T) {
	n := newNode(t)
	n.in(0, "DEL none")
	n.in(0, "FOXTAIL CHANGES changes MATCH k*")
	reads := func(ms int64, want string) {
		t.Helper()
		n.wantStarts(fmt.Sprint("XREAD STREAMS changes ", testStartMs+ms), want)
	}
	for range 2 {
		n.nowMs += 1000
		n.in(0, "SET k1 x")
	}
	reads(500, "*1 *2 $7 changes *2 ")
	reads(1500, "*1 *2 $7 changes *1 ")
	n.nowMs += 1000
	n.gap()
	n.restore()
	n.nowMs += 1000
	n.in(0, "SET k1 x")
	for _, ms := range []int64{500, 1500, 2500} {
		reads(ms, "-TRIMMED ")
	}
	reads(3500, "*1 *2 $7 changes *1 ")
	n.wantStarts("XREAD STREAMS changes 0", "*1 *2 $7 changes *3 ")
}

// Readers that wait hear of a loss at once. Groups do so until they have a new place.
func TestBlockedChangeReadersAreNotifiedOfLoss(t *testing.T) {
	n := newNode(t)
	n.in(0, "DEL none")
	n.in(0, "FOXTAIL CHANGES changes MATCH k*")
	n.in(0, "XGROUP CREATE changes unread 0")
	n.in(0, "XGROUP CREATE changes g $")
	n.in(0, "SET k1 x")
	n.wantStarts("XREADGROUP GROUP g c STREAMS changes >", "*1 ")
	for _, call := range []string{"XREADGROUP GROUP g c BLOCK 0 STREAMS changes >", "XREAD BLOCK 0 STREAMS changes $"} {
		n.batch.Command(0, args(call))
		n.apply()
	}
	sink := &unblocked{replies: map[uint64]*wireReply{}}
	if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Seed: 5, Data: GapBatch()},
		sink); err != nil {
		t.Fatal(err)
	}
	for _, id := range sink.order {
		if got := string(sink.replies[id].out); !strings.HasPrefix(got, "-TRIMMED ") {
			t.Errorf("a call that waits gets %q", got)
		}
	}
	if len(sink.order) != 2 {
		t.Errorf("%d calls have heard of it, not 2", len(sink.order))
	}
	for range 3 {
		for _, group := range []string{"g", "unread"} {
			n.wantStarts("XREADGROUP GROUP "+group+" c STREAMS changes >", "-TRIMMED ")
		}
		n.nowMs += 5
		n.in(0, "SET k1 y")
		n.restore()
	}
	place := idOf(n.in(0, "FOXTAIL CHANGES changes MATCH k*"))
	n.in(0, "XGROUP SETID changes g "+place)
	n.wantStarts("XREADGROUP GROUP g c STREAMS changes >", "*-1")
	n.in(0, "SET k1 z")
	n.wantStarts("XREADGROUP GROUP g c STREAMS changes >", "*1 ")
}

func (n *node) wantStarts(line, begins string) {
	n.t.Helper()
	if got := n.in(0, line); !strings.HasPrefix(got, begins) {
		n.t.Errorf("%s: %.200s", line, got)
	}
}

// The ID that FOXTAIL CHANGES returns stays a place, also if a client has set the last one.
func TestChangesIDRemainsAValidPosition(t *testing.T) {
	n := newNode(t)
	n.in(0, "DEL none")
	n.in(0, "FOXTAIL CHANGES changes MATCH k*")
	for _, change := range []string{"SET k1 x", "XSETID changes 1900000000000-5", "XADD changes * f v",
		"XTRIM changes MAXLEN 0", "SET k2 x", "XDEL changes LAST", "FLUSHALL"} {
		n.in(0, strings.ReplaceAll(change, "LAST", string(n.changes().Last.Append(nil))))
		place := idOf(n.in(0, "FOXTAIL CHANGES changes MATCH k*"))
		n.wantStarts("XREAD STREAMS changes "+place, "*-1")
		n.in(0, "SET k1 x")
		n.in(0, "SET k1 x")
		n.wantStarts("XREAD STREAMS changes "+place, "*1 *2 $7 changes *2 ")
	}
}

// A recording that has expired with many other keys is over, though its key was not removed yet.
func TestExpiredChangeStreamStopsRecording(t *testing.T) {
	n := newNode(t)
	n.in(0, "DEL none")
	for i := range dueMax + 10 {
		n.batch.Command(0, args(fmt.Sprintf("SET x%d x PX 10", i)))
	}
	n.in(0, "SET x x PX 10")
	n.in(0, "FOXTAIL CHANGES changes MATCH k*")
	n.in(0, "PEXPIRE changes 20")
	n.nowMs += 1000
	n.wantStarts("FOXTAIL CHANGES changes MATCH k*", "$")
	n.in(0, "SET k1 x")
	if got := n.in(0, "XLEN changes"); got != ":1" {
		t.Errorf("the new recording has %s entries: %s", got, n.in(0, "FOXTAIL CHANGES"))
	}
}
