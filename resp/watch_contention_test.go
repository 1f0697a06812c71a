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

// contended is a leader with one client, whose WATCH transactions compete with those of other nodes' clients.
type contended struct {
	*harness
	t *testing.T
	c *testConn
}

func newContended(t *testing.T) contended {
	h := newHarness(t)
	h.srv.replica = leadingReplica{h.rep}
	h.rep.origin = ownNode
	h.srv.SetOrigin(ownNode)
	return contended{h, t, h.dial()}
}

func (n contended) pass(d time.Duration) {
	n.now.Mono += d
	n.rest(n.c)
}

// exec tells the server that a transaction of the node origin, which watched the key "hot", has committed or aborted.
func (n contended) exec(origin uint64, commits bool) {
	sink := n.srv.Foreign().(engine.WatchSink)
	hot := engine.Watch{Key: []byte("hot")}
	if commits {
		sink.WatchesHeld(origin, []engine.Watch{hot})
	} else {
		sink.WatchFailed(origin, hot)
	}
	n.rest(n.c)
}

func (n contended) starve(origins ...uint64) {
	for range claimFailures {
		n.pass(watchAttempt)
		for _, origin := range origins {
			n.exec(origin, false)
		}
	}
}

func (n contended) watch(keys ...string) {
	n.c.send(append([]string{"WATCH"}, keys...)...)
	n.rest(n.c)
}

func (n contended) granted(when string, want bool) {
	n.t.Helper()
	if got := n.c.got(); (got == "+OK\r\n") != want {
		n.t.Fatalf("%s: the reply to WATCH is %q", when, got)
	}
	if want {
		n.c.expect("+OK\r\n", "UNWATCH")
	}
}

func TestWatchWaitsOnlyForANodeThatKeepsFailing(t *testing.T) {
	n := newContended(t)
	n.rep.atOnce = false // ReadIndex rounds never complete.
	n.exec(otherNode, false)
	n.watch("hot")
	n.granted("after one failure, and without a read round", true)

	n.starve(otherNode, thirdNode)
	n.watch("cold")
	n.granted("for another key", true)
	n.watch("hot")
	n.granted("while two nodes starve", false)
	n.exec(otherNode, true)
	n.granted("while one node starves", false)
	n.exec(thirdNode, true)
	n.granted("after both have committed", true)

	n.starve(otherNode)
	n.watch("hot")
	n.pass(watchAttempt)
	n.granted("during the next attempt", false)
	n.pass(watchAttempt)
	n.granted("after the other client has given up", true)

	n.pass(claimForgetTime)
	n.starve(ownNode)
	n.watch("hot")
	n.granted("while this node starves", true)
	n.exec(ownNode, true)

	n.starve(otherNode)
	n.watch("hot")
	for range 7 { // The other node keeps failing because of writes that use no WATCH.
		n.pass(watchAttempt)
		n.exec(otherNode, false)
	}
	n.granted("while the other node never commits", true)
}

func TestWatchPriorityOutlastsABurstOfAborts(t *testing.T) {
	n := newContended(t)
	for range 100 {
		n.exec(otherNode, false)
	}
	n.pass(watchAttempt)
	n.watch("hot")
	n.granted("during the next attempt of the other node's clients", false)
}

func TestSlowWatchClientGetsNoPriority(t *testing.T) {
	n := newContended(t)
	for range 3 {
		n.pass(700 * time.Millisecond)
		n.exec(otherNode, false)
		n.watch("hot")
		n.granted("beside a client that could not use a claim", true)
	}
}

// A forwarded client watches many keys, and its transactions keep aborting because a local client changes one of them.
// Only a WATCH of that changed key has to wait for the starving client.
func TestForwardedClientGetsWatchPriorityOnlyForChangedKeys(t *testing.T) {
	n := newContended(t)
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
	n.granted("for a key that has not changed", true)
	n.watch(watch[1:]...)
	n.granted("while the relayed client starves", false)
	relayed.expect("+OK\r\n", watch...)
	relayed.expect("+OK\r\n", "MULTI")
	relayed.expect("*0\r\n", "EXEC")
	n.rest(n.c)
	n.granted("after the relayed client has committed", true)
}
