package resp

import (
	"fmt"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// leadingReplica is a stub leader whose round trip to its followers takes 20 ms.
type leadingReplica struct{ *stubReplica }

func (leadingReplica) LeadsAndIsLevel() bool    { return true }
func (leadingReplica) RoundTrip() time.Duration { return 20 * time.Millisecond }

const (
	ownNode, otherNode, thirdNode = 1, 2, 3

	watchAttempt = 80 * time.Millisecond
)

// contentionHarness is a leader with one client, whose WATCH transactions compete with those of other nodes' clients.
type contentionHarness struct {
	*harness
	t *testing.T
	c *testConn
}

func newContentionHarness(t *testing.T) contentionHarness {
	h := newHarness(t)
	h.srv.replica = leadingReplica{h.rep}
	h.rep.origin = ownNode
	h.srv.SetOrigin(ownNode)
	return contentionHarness{h, t, h.dial()}
}

func (n contentionHarness) advance(d time.Duration) {
	n.now.Mono += d
	n.runUntilIdle(n.c)
}

// reportExec tells the server that a transaction of the node origin, which watched the key "hot", has committed or
// aborted.
func (n contentionHarness) reportExec(origin uint64, commits bool) {
	sink := n.srv.Foreign().(engine.WatchSink)
	hot := engine.Watch{Key: []byte("hot")}
	if commits {
		sink.WatchesHeld(origin, []engine.Watch{hot})
	} else {
		sink.WatchFailed(origin, hot)
	}
	n.runUntilIdle(n.c)
}

func (n contentionHarness) starve(origins ...uint64) {
	for range claimFailures {
		n.advance(watchAttempt)
		for _, origin := range origins {
			n.reportExec(origin, false)
		}
	}
}

func (n contentionHarness) watch(keys ...string) {
	n.c.send(append([]string{"WATCH"}, keys...)...)
	n.runUntilIdle(n.c)
}

func (n contentionHarness) expectWatchAnswered(when string, want bool) {
	n.t.Helper()
	if got := n.c.takeOutput(); (got == "+OK\r\n") != want {
		n.t.Fatalf("%s: the reply to WATCH is %q", when, got)
	}
	if want {
		n.c.expect("+OK\r\n", "UNWATCH")
	}
}

func TestWatchWaitsOnlyForANodeThatKeepsFailing(t *testing.T) {
	n := newContentionHarness(t)
	n.rep.completesAtOnce = false // ReadIndex rounds never complete.
	n.reportExec(otherNode, false)
	n.watch("hot")
	n.expectWatchAnswered("after one failure, and without a read round", true)

	n.starve(otherNode, thirdNode)
	n.watch("cold")
	n.expectWatchAnswered("for another key", true)
	n.watch("hot")
	n.expectWatchAnswered("while two nodes starve", false)
	n.reportExec(otherNode, true)
	n.expectWatchAnswered("while one node starves", false)
	n.reportExec(thirdNode, true)
	n.expectWatchAnswered("after both have committed", true)

	n.starve(otherNode)
	n.watch("hot")
	n.advance(watchAttempt)
	n.expectWatchAnswered("during the next attempt", false)
	n.advance(watchAttempt)
	n.expectWatchAnswered("after the other client has given up", true)

	n.advance(claimForgetTime)
	n.starve(ownNode)
	n.watch("hot")
	n.expectWatchAnswered("while this node starves", true)
	n.reportExec(ownNode, true)

	n.starve(otherNode)
	n.watch("hot")
	for range 7 { // The other node keeps failing because of writes that use no WATCH.
		n.advance(watchAttempt)
		n.reportExec(otherNode, false)
	}
	n.expectWatchAnswered("while the other node never commits", true)
}

func TestWatchPriorityOutlastsABurstOfAborts(t *testing.T) {
	n := newContentionHarness(t)
	for range 100 {
		n.reportExec(otherNode, false)
	}
	n.advance(watchAttempt)
	n.watch("hot")
	n.expectWatchAnswered("during the next attempt of the other node's clients", false)
}

func TestSlowWatchClientGetsNoPriority(t *testing.T) {
	n := newContentionHarness(t)
	for range 3 {
		n.advance(700 * time.Millisecond)
		n.reportExec(otherNode, false)
		n.watch("hot")
		n.expectWatchAnswered("beside a client that could not use a claim", true)
	}
}

// A forwarded client watches many keys, and its transactions keep aborting because a local client changes one of them.
// Only a WATCH of that changed key has to wait for the starving client.
func TestForwardedClientGetsWatchPriorityOnlyForChangedKeys(t *testing.T) {
	n := newContentionHarness(t)
	relayed := n.dial()
	watch := []string{"WATCH"}
	relayed.mode = Forwarded
	for i := range 20 {
		watch = append(watch, fmt.Sprint("unchanged", i))
	}
	watch = append(watch, "hot")
	for range claimFailures {
		relayed.expect("+OK\r\n", watch...)
		n.c.expect("+OK\r\n", "SET", "hot", "1")
		relayed.expect("+OK\r\n", "MULTI")
		relayed.expect("*-1\r\n", "EXEC")
	}
	n.watch("unchanged0")
	n.expectWatchAnswered("for a key that has not changed", true)
	n.watch(watch[1:]...)
	n.expectWatchAnswered("while the relayed client starves", false)
	relayed.expect("+OK\r\n", watch...)
	relayed.expect("+OK\r\n", "MULTI")
	relayed.expect("*0\r\n", "EXEC")
	n.runUntilIdle(n.c)
	n.expectWatchAnswered("after the relayed client has committed", true)
}
