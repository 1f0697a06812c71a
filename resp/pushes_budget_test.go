package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The link and the relay's backlog together hold 32 MiB. If one event loop iteration sends more, the other node sees a
// gap, and disconnects all its subscribers.
func TestFloodDisconnectsOnlyItsOwnSubscribersOnOtherNodes(t *testing.T) {
	tier.Medium(t)
	for _, size := range []int{1 << 20, 100} {
		h, other := newHarness(t), newHarness(t)
		other.rep.status.Number = 2
		h.srv.Reached()
		loud, quiet := other.dial(), other.dial()
		loud.do("SUBSCRIBE", "loud")
		quiet.do("SUBSCRIBE", "quiet")
		sentBytes := 0
		h.srv.peers.broadcast = func(frame []byte) {
			sentBytes += len(frame)
			other.srv.Deliver(frame)
			other.runUntilIdle(loud, quiet)
			loud.takeOutput()
		}

		channel, message := []byte("loud"), make([]byte, size)
		for range 64 << 20 / size {
			h.srv.pushes.broadcast(pendingPush{}, channel, message)
		}
		h.dial().do("PING") // ends the iteration
		if sentBytes < 29<<20 || sentBytes > 32<<20 || !loud.sock.closed {
			t.Errorf("messages of %d bytes: %d bytes were sent; disconnected: %v", size, sentBytes, loud.sock.closed)
		}

		later := strings.Repeat("x", 200)
		h.dial().do("PUBLISH", "quiet", later)
		if got := quiet.takeOutput(); !strings.HasSuffix(got, later+"\r\n") {
			t.Errorf("messages of %d bytes: the subscriber of another channel got %.50q", size, got)
		}
	}
}
