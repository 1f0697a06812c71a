package core

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// Another goroutine writes the snapshot while commands change the stream and its groups. The snapshot must contain the
// state from when it was taken.
func TestStreamSnapshotIsConsistentDuringWrites(t *testing.T) {
	n := newNode(t)
	n.do(args("XGROUP CREATE s g 0 MKSTREAM"))
	change := func() {
		for i := range 300 {
			n.batch.Command(0, args(fmt.Sprintf("XADD s MAXLEN ~ 2000 * f %d", i)))
			n.batch.Command(0, args(fmt.Sprintf("XREADGROUP GROUP g c%d COUNT 1 STREAMS s >", i%5)))
			n.batch.Command(0, args(fmt.Sprintf("XAUTOCLAIM s g c%d 0 0 COUNT 2", i%3)))
			n.batch.Command(0, args(fmt.Sprintf("XACK s g %d-%d", n.nowMs, i/2)))
			n.batch.Command(0, args(fmt.Sprintf("XDEL s %d-%d", n.nowMs, i/3)))
		}
		n.apply()
		n.nowMs += 10
	}
	for range 4 {
		change()
		want := snapshotBytes(t, n.e)
		snap := n.e.Snapshot()
		got := make(chan []byte)
		go func() {
			var b bytes.Buffer
			if _, err := snap.WriteTo(&b); err != nil {
				t.Error(err)
			}
			got <- b.Bytes()
		}()
		change()
		if b := <-got; !bytes.Equal(b, want) {
			t.Fatalf("the snapshot has %d other bytes, want %d", len(b), len(want))
		}
		snap.Release()
		if again := snapshotBytes(t, mustRestore(t, want)); !bytes.Equal(again, want) {
			t.Fatal("the snapshot of the restored state differs")
		}
	}
}

// XTRIM with ~ removes only whole stream nodes, so the number of removed entries depends on the configured node size.
func TestApproximateXtrimUsesConfiguredNodeSize(t *testing.T) {
	n := newNode(t)
	for _, test := range []struct {
		settings map[string]string
		want     string
	}{
		{nil, ":0\r\n"},
		{map[string]string{"stream-node-max-entries": "10"}, ":20\r\n"},
		{map[string]string{"stream-node-max-entries": "0", "stream-node-max-bytes": "200"}, ":24\r\n"},
	} {
		n.do(args("DEL s"))
		if test.settings != nil {
			n.batch.SetSettings(test.settings)
			n.apply()
			n.e = restoredEngine(t, n.e)
		}
		for range 40 {
			n.do(args("XADD s 1-* field value"))
		}
		if got := n.do(args("XTRIM s MAXLEN ~ 15")); got != test.want {
			t.Errorf("%v: XTRIM removes %q, want %q", test.settings, got, test.want)
		}
	}
}

func TestStreamCommandsHardlyAllocate(t *testing.T) {
	n := newNode(t)
	n.do(args("XADD s MAXLEN 1000 * field value"))
	run := newEntryApplier(t, n, []string{"XADD s MAXLEN ~ 1000 * field value other 12345"})
	for range 2000 {
		run()
	}
	// XADD allocates one stream node per hundred entries, so the average must stay below one allocation.
	if a := testing.AllocsPerRun(2000, run); a >= 1 {
		t.Errorf("XADD allocates %v times", a)
	}
}

// BenchmarkStream applies entries of 64 stream commands. One operation is one command.
func BenchmarkStream(b *testing.B) {
	for _, c := range []struct{ name, line string }{
		{"XADD", "XADD mystream * field value:0000000001"},
		{"XADD/trim", "XADD mystream MAXLEN ~ 10000 * field value:0000000001"},
		{"XRANGE", "XRANGE mystream - + COUNT 10"},
	} {
		b.Run(c.name, func(b *testing.B) {
			n := newNode(b)
			for range 1000 {
				n.do(args(c.line))
				n.do(args("XADD mystream * field value:0000000001"))
			}
			var batch BatchWriter
			for range 64 {
				batch.Command(0, args(c.line))
			}
			var sink Sink = oneReply{Discard}
			index := n.e.Applied()
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += 64 {
				index++
				if err := n.e.Apply(Entry{Index: index, UnixMs: testStartMs + int64(index), Seed: index,
					Data: batch.Bytes()}, sink); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("queue", func(b *testing.B) { // XADD, XREADGROUP and XACK of one entry
		n := newNode(b)
		n.do(args("XGROUP CREATE q g 0 MKSTREAM"))
		var batch BatchWriter
		var sink Sink = oneReply{Discard}
		b.ReportAllocs()
		for i := range b.N {
			id := fmt.Sprintf("%d-1", i+1)
			batch.Reset()
			batch.Command(0, args("XADD q MAXLEN ~ 1000 "+id+" job x"))
			batch.Command(0, args("XREADGROUP GROUP g c COUNT 1 STREAMS q >"))
			batch.Command(0, args("XACK q g "+id))
			index := n.e.Applied() + 1
			if err := n.e.Apply(Entry{Index: index, UnixMs: testStartMs, Seed: index, Data: batch.Bytes()},
				sink); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// In XINFO GROUPS, lag is the number of entries that a group has yet to receive, and entries-read counts all entries
// ever added up to the last delivered one. Both may be unknown only after XDEL.
func TestConsumerGroupLagCountsUndeliveredEntries(t *testing.T) {
	r := testRand(t)
	progress := regexp.MustCompile(
		`(\d+)-0\r\n\$12\r\nentries-read\r\n[:$](-?\d+)\r\n\$3\r\nlag\r\n([:$]-?\d+)`)
	for round := range tier.Size(200, 1000, 20_000) {
		n, added, deletes := newNode(t), 0, round%2 == 0
		history := []string{"XGROUP CREATE s g 0 MKSTREAM"}
		n.do(args(history[0]))
		for range 40 {
			line := fmt.Sprintf("XREADGROUP GROUP g c COUNT %d STREAMS s >", 1+r.IntN(3))
			switch op := r.IntN(8); {
			case op < 4:
				added++
				line = fmt.Sprintf("XADD s MAXLEN %d %d-0 f v", 1+r.IntN(12), added)
			case op == 4:
				line = fmt.Sprintf("XTRIM s MINID %d", r.IntN(added+2))
			case op == 5 && deletes:
				line = fmt.Sprintf("XDEL s %d-0", added-r.IntN(min(added, 4)+1))
			}
			history = append(history, line)
			n.do(args(line))
			m := progress.FindStringSubmatch(n.do(args("XINFO GROUPS s")))
			last, read, lag := m[1], m[2], m[3]
			left := 0
			if _, err := fmt.Sscanf(n.do(args("XRANGE s ("+last+"-0 +")), "*%d", &left); err != nil {
				t.Fatal(err)
			}
			if lag != ":"+strconv.Itoa(left) && (lag != "$-1" || !deletes) ||
				read != last && (read != "-1" || !deletes && last != "0") {
				t.Fatalf("%q: lag %s with %d left, entries-read %s at %s-0", history, lag, left, read, last)
			}
		}
	}
}

// DUMP preserves when a consumer last received an entry, or that it never did. The payload uses RDB version 11 only if
// it needs that field, and otherwise version 10 of Redis 7.0.
func TestDumpKeepsActiveTime(t *testing.T) {
	n := newNode(t)
	for _, step := range []struct {
		line    string
		version byte
	}{
		{"XADD s 1 f v", 10},
		{"XGROUP CREATE s g 0", 10},
		{"XREADGROUP GROUP g busy STREAMS s >", 10},
		{"XREADGROUP GROUP g busy STREAMS s >", 11},
		{"XGROUP DELCONSUMER s g busy", 10},
		{"XGROUP CREATECONSUMER s g idle", 11},
	} {
		n.nowMs += 300
		n.do(args(step.line))
		_, payload, _ := strings.Cut(strings.TrimSuffix(n.do(args("DUMP s")), "\r\n"), "\r\n")
		n.do([][]byte{[]byte("RESTORE"), []byte("t"), []byte("0"), []byte(payload), []byte("REPLACE")})
		got, want := n.do(args("XINFO STREAM t FULL")), n.do(args("XINFO STREAM s FULL"))
		if version := payload[len(payload)-10]; got != want || version != step.version {
			t.Errorf("after %s: version %d\n got %q\nwant %q", step.line, version, got, want)
		}
	}
}

func TestXreadLimitsComeAtLevel4(t *testing.T) {
	n := newNode(t)
	for _, line := range []string{"XREAD MAXCOUNT 1 STREAMS s 0", "XREAD MAXSIZE 1 STREAMS s 0"} {
		n.reply.out = nil
		n.batch.Command(0, args(line))
		n.batch.SetLevel(3)
		n.apply()
		if string(n.reply.out) != "-ERR syntax error\r\n" {
			t.Errorf("level 3: %s: %q", line, n.reply.out)
		}
	}
}
