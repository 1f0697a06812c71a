package syncmode

import (
	"testing"
	"time"
)

func TestFastDiskWithHiccupsSyncsOnTheLoop(t *testing.T) {
	var c Chooser
	for tick := range uint64(100) {
		c.NoteRead(tick)
		for _, d := range []time.Duration{100 * time.Microsecond, 20 * time.Millisecond, time.Millisecond} {
			c.TookSync(d)
			if c.WouldDelayReads(tick) {
				t.Fatalf("tick %d: fsyncs left the loop after one of %v", tick, d)
			}
		}
	}
}

func TestLongSyncsLeaveTheLoopOnlyWhileClientsRead(t *testing.T) {
	var own, peer Chooser
	const firstRead, lastRead, ticksPerRead = 100, 200, 2
	for tick := range uint64(300) {
		if tick >= firstRead && tick <= lastRead && tick%ticksPerRead == 0 && own.NoteRead(tick) {
			peer.NotePeerRead(tick)
		}
		want := tick >= firstRead && tick < lastRead+readerTicks
		for _, c := range []*Chooser{&own, &peer} {
			c.TookSync(2 * time.Millisecond)
			if c.WouldDelayReads(tick) != want {
				t.Fatalf("tick %d: %+v, want background fsyncs: %v", tick, *c, want)
			}
		}
	}
}
