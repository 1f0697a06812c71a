package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// newReplica returns a server that has a full copy of a source. step proposes what the link to the source would.
func newReplica(t *testing.T) (c *testConn, step func(func(b *engine.BatchWriter, began uint64))) {
	h := newHarness(t)
	h.rep.status.Level = engine.Level
	step = func(add func(b *engine.BatchWriter, began uint64)) {
		add(&h.srv.writes.batch.enc, h.rep.eng.Following().Began)
		h.srv.writes.own(nil)
		h.srv.ProposeBatch()
	}
	c = h.dial()
	c.expect("+OK\r\n", "REPLICAOF", "127.0.0.1", "1")
	step((*engine.BatchWriter).BeginCopy)
	h.rest()
	step(func(b *engine.BatchWriter, began uint64) { b.EndCopy(began, 0, 0, "id") })
	h.rest()
	return c, step
}

func TestCutOverAfterAFault(t *testing.T) {
	for _, when := range []string{"applied", "in flight", "while ending"} {
		c, step := newReplica(t)
		c.send("REPLICAOF", "NO", "ONE")
		if when == "while ending" {
			c.h.rest(c)
		}
		step(func(b *engine.BatchWriter, began uint64) { b.StopFollowing(began, "unknown command") })
		if when == "applied" {
			c.h.rest()
		}
		c.h.rest(c)
		if got := c.got(); !strings.HasPrefix(got, "-ERR ") || !strings.Contains(got, "unknown command") ||
			!strings.Contains(got, "NO WAIT") {
			t.Errorf("the fault is %s: got %q", when, got)
		}
		c.expectError("READONLY", "SET", "k", "v")
		c.expect("+OK\r\n", "REPLICAOF", "NO", "WAIT")
		c.expect("+OK\r\n", "SET", "k", "v")
	}
}

// A source that refuses the connection is alive, and may have accepted writes since.
func TestCutOverWhileTheSourceRefuses(t *testing.T) {
	c, _ := newReplica(t)
	h := c.h
	began := c.h.rep.eng.Following().Began
	h.srv.SetSource(SourceLink{Status: "connect", Error: "WRONGPASS", Began: began})
	h.srv.SetSource(SourceLink{Status: "connecting"})
	c.expect("", "REPLICAOF", "NO", "ONE")
	h.now.Mono += heldMax
	h.rest(c)
	if !strings.Contains(c.got(), "(WRONGPASS)") || h.rep.eng.Following().Ending {
		t.Error("the cutover is not refused")
	}
	h.srv.SetSource(SourceLink{Status: "connect", Error: "connection refused", Began: began, Absent: true})
	c.do("REPLICAOF", "NO", "ONE")
	if !h.rep.eng.Following().Ending {
		t.Error("the cutover from a source that is down does not begin")
	}
}
