package resp

import (
	"strings"
	"testing"
)

func TestMoveStopsPausingWhenWritesPileUp(t *testing.T) {
	large := strings.Repeat("x", 20_000)
	for _, write := range [][]string{{"SET", "new", large}, {"SET", "old", "small"}} {
		h, client := newHarnessWithFeed(t)
		client.expect("+OK\r\n", "SET", "old", large)
		f := resumeAsShard(h, 0).replicaStream
		w := &fullSync{snapshot: h.rep.eng.Snapshot()}
		began := h.rep.eng.FeedLog().Last()
		mayPause := func() bool {
			h.srv.lim.replicaOutput.hard = 80_000
			h.srv.lim.maxMemory = 1 << 30
			f.offset = began
			return f.mayPause(w)
		}

		if !mayPause() {
			t.Error("the copy does not pause, although no write waits")
		}
		client.expect("+OK\r\n", write...)
		if mayPause() {
			t.Errorf("the copy still pauses after a write to the key %q", write[1])
		}
		w.snapshot.Release()
	}
}

func TestBacklogOfAMoveGrowsWithTheData(t *testing.T) {
	h, client := newHarnessWithFeed(t)
	f := resumeAsShard(h, 0).replicaStream
	client.expect("+OK\r\n", "SET", "key", strings.Repeat("x", 20_000))
	h.srv.lim.replicaOutput.hard = 100
	f.offset = 0
	last := h.rep.eng.FeedLog().Last()

	if got, want := last-f.backlogStartOffset(), int64(h.rep.eng.MemoryUsed()/10); got != want {
		t.Errorf("%d bytes are kept for a move, want %d", got, want)
	}
	f.movingDB = nil
	if got := last - f.backlogStartOffset(); got != 100 {
		t.Errorf("%d bytes are kept for a Redis replica, want 100", got)
	}
}
