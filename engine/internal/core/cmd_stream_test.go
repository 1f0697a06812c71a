package core

import (
	"bytes"
	"fmt"
	"testing"
)

// A snapshot of streams and groups, written by another goroutine while
// commands change them, is the state of its moment.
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

// XTRIM with ~ removes whole nodes, whose size is a setting.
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
			n.e = reopened(t, n.e)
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
	run := applier(t, n, []string{"XADD s MAXLEN ~ 1000 * field value other 12345"})
	for range 2000 {
		run()
	}
	// A node of a hundred entries is allocated now and then.
	if a := testing.AllocsPerRun(2000, run); a >= 1 {
		t.Errorf("XADD allocates %v times", a)
	}
}

// BenchmarkStream applies entries of 64 commands; an operation is one command.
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
