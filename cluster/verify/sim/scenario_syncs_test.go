package sim

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// startTimed starts a client that repeats a command with pauses, so that the requests arrive in all phases of the
// fsyncs. The client appends the duration of each request to times.
func (s scenario) startTimed(p *proc, times *[]time.Duration, command ...string) {
	c, began := s.connect(p), s.now
	request := func() { began = s.now; c.send(command) }
	c.onReply = func(v respclient.Value) {
		if v.IsError() {
			s.failf("a request at node %d failed: %v", p.i, v)
		}
		*times = append(*times, s.now-began)
		s.after(between(p.rand, 0, 20*time.Millisecond), request)
	}
	request()
}

// The first request of a new connection shares one ReadIndex round trip with the implicit login. The round trip for a
// read behind WATCH begins late in the loop iteration that ends the first one, and must not wait for the next timer of
// an idle node.
func TestFirstReadOfAConnectionWaitsForNoTimer(t *testing.T) {
	tier.Medium(t)
	requireQuickFirstReads(t, 10*time.Millisecond, []string{"GET", "key"})
	requireQuickFirstReads(t, 15*time.Millisecond, []string{"WATCH", "key"}, []string{"GET", "key"})
}

// requireQuickFirstReads sends a pipeline on each of many new connections to a learner, and limits the time to its
// replies.
func requireQuickFirstReads(t *testing.T, limit time.Duration, pipeline ...[]string) {
	const connections = 100 // Unrelated events can wake the node in time for dozens of connections in a row.
	play(t, layout{mode: Always, nodes: 2}, func(s scenario) {
		s.cfg.syncCost, s.cfg.netDelay, s.cfg.neverPauses = 50*time.Microsecond, 50*time.Microsecond, true
		writer, learner := s.connect(s.leader(1)), s.nodesOf(1, "learner")[0]
		// This delay makes the request arrive while the login is still waiting for the leader.
		s.net.path(learner, s.leader(1)).slow = 2 * time.Millisecond
		var times []time.Duration
		for i := range connections {
			s.runFor(1330 * time.Millisecond)
			writer.expect(history.OK, "SET", "key", strconv.Itoa(i))
			reader, began := &scriptedClient{}, s.now
			reader.asyncClient = asyncClient{w: s.world, rand: s.rng("reader", i), of: reader, p: learner}
			reader.onReply = func(respclient.Value) { times = append(times, s.now-began) }
			reader.dial(func() { reader.send(pipeline...) })
		}
		s.runFor(time.Second)
		if len(times) != connections*len(pipeline) || slices.Max(times) > limit {
			s.failf("C28: the first reads take %v, want at most %v", times, limit)
		}
	})
}

func TestReadsDoNotWaitForSyncsOfOtherClients(t *testing.T) {
	tier.Medium(t)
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
			if c.name != "follower" {
				tier.Medium(t)
			}
			play(t, layout{mode: Always, nodes: c.nodes}, func(s scenario) {
				s.cfg.syncCost, s.cfg.netDelay, s.cfg.neverPauses = syncCost, 50*time.Microsecond, true
				measure := s.startWriters("v", slices.Repeat([]*proc{s.leader(1)}, 12)...)
				s.runFor(200 * time.Millisecond) // Let the logins finish, because they count as reads.
				alone := measure(2 * time.Second)
				var times []time.Duration
				s.startTimed(s.nodesOf(1, c.role)[0], &times, "GET", "key0")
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

// A write waits for the running fsync and for its own fsync. Its reply must not also wait for the following fsync.
func TestRepliesLeaveBeforeTheNextSync(t *testing.T) {
	const syncTime, writers = 10 * time.Millisecond, 12
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader := s.leader(1)
		s.cfg.syncCost, s.cfg.netDelay, s.cfg.neverPauses = time.Millisecond, 50*time.Microsecond, true
		leader.fs.SyncCost = func(int64) time.Duration { return syncTime }
		measure := s.startWriters("v", slices.Repeat([]*proc{leader}, writers)...)
		// Let the logins finish. They count as reads, and reads move fsyncs to the background.
		s.runFor(200 * time.Millisecond)
		syncs := writers / measure(time.Second) / syncTime.Seconds()
		t.Logf("a write takes as long as %.2f fsyncs", syncs)
		if syncs < 1 || syncs > 2.3 {
			t.Error("want 1 to 2.3 fsyncs")
		}
		// Writers with random pauses keep the disk busy at all times, so another fsync follows whenever a reply is due.
		var times []time.Duration
		for range writers {
			s.startTimed(leader, &times, "SET", "key0", "v")
		}
		s.runFor(2 * time.Second)
		slices.Sort(times)
		median := times[len(times)/2]
		t.Logf("the median write of clients that pause takes %v", median)
		if median > 2*syncTime {
			t.Errorf("want at most %v", 2*syncTime)
		}
	})
}
