package resp

import (
	"slices"
	"testing"
)

func TestAbandonShardValidatesArgumentsAndRuns(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("-"+string(errShardsSyntax)+"\r\n", "FOXTAIL", "ABANDON", "SHARD", "two")
	c.expect("-"+string(errShardsSyntax)+"\r\n", "FOXTAIL", "ABANDON", "DB", "2")
	c.expect("-ERR there is no shard 0\r\n", "FOXTAIL", "ABANDON", "SHARD", "0")
	c.expect("", "FOXTAIL", "ABANDON", "SHARD", "2")
	op := h.rep.operator
	if !slices.Equal(op.calls, []string{"abandon 2"}) {
		t.Fatalf("%q", op.calls)
	}
	op.done[0](nil)
	h.turn(c)
	if got := c.got(); got != "$8\r\ngiven up\r\n" {
		t.Errorf("%q", got)
	}
}
