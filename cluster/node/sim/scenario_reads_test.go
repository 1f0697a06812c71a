package sim

import (
	"slices"
	"testing"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// startReader starts a client that pauses after each read, so that its reads arrive in all phases of the fsyncs. The
// client appends the duration of each read to times.
func (s scenario) startReader(p *proc, times *[]time.Duration) {
	c, began := s.connect(p), s.now
	read := func() { began = s.now; c.send([]string{"GET", "key0"}) }
	c.onReply = func(v respclient.Value) {
		if v.IsError() {
			s.failf("a read at node %d failed: %v", p.i, v)
		}
		*times = append(*times, s.now-began)
		s.after(between(c.rand, 0, 20*time.Millisecond), read)
	}
	read()
}

func TestReadsDoNotWaitForSyncsOfOtherClients(t *testing.T) {
	// An fsync takes one to two times syncCost. That is long beside the simulator's delays of background work, but
	// too short for the disk to count as slow.
	const syncCost = 10 * time.Millisecond
	for _, c := range []struct {
		name, role string
		nodes      int
	}{
		{"single-node", "leader", 1}, {"leader", "leader", 3},
		{"follower", "follower", 3}, {"follower-of-five", "follower", 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, layout{mode: Always, nodes: c.nodes}, func(s scenario) {
				s.cfg.syncCost, s.cfg.netDelay = syncCost, 50*time.Microsecond
				measure := s.startWriters("v", slices.Repeat([]*proc{s.leader(1)}, 12)...)
				alone := measure(2 * time.Second)
				var times []time.Duration
				s.startReader(s.nodesOf(1, c.role)[0], &times)
				beside := measure(2 * time.Second)
				slices.Sort(times)
				median := times[len(times)/2]
				t.Logf("median read %v; %.0f writes per second alone, %.0f beside reads", median, alone, beside)
				if median > syncCost/4 {
					t.Errorf("the median read takes %v, want at most %v", median, syncCost/4)
				}
				if beside < 0.8*alone {
					t.Errorf("a reader lowers the writes per second from %.0f to %.0f", alone, beside)
				}
			})
		})
	}
}
