package resp

import (
	"strings"
	"testing"
	"time"
)

func TestKnownScriptLoadsWhileAShardIsDown(t *testing.T) {
	l := newShardedNodes(t, 3)
	l.settle(time.Second)
	c := l.nodes[0].dial()
	expectLater := func(want string, args ...string) {
		t.Helper()
		got := c.do(args...)
		l.settle(3 * time.Second)
		got += c.takeOutput()
		if !strings.HasPrefix(got, want) {
			t.Fatalf("%q: got %q, want %q", args, got, want)
		}
	}
	known := "$40\r\n" + shaOf(t, "return 1") + "\r\n"
	expectLater(known, "SCRIPT", "LOAD", "return 1")
	expectLater(":2", "EVAL", "return 2", "0")

	l.nodes[1].srv.peers.sendTo = func(uint64, []byte) bool { return false }
	delete(l.nodes[0].srv.sharedState.announcements, 2)
	c.expect(known, "SCRIPT", "LOAD", "return 1")

	for range 2 {
		expectLater("-UNCERTAIN", "SCRIPT", "LOAD", "return 2")
	}
	c.expect(known, "SCRIPT", "LOAD", "return 1")

	expectLater("-UNCERTAIN", "SCRIPT", "FLUSH")
	expectLater("-UNCERTAIN", "SCRIPT", "LOAD", "return 1")
}
