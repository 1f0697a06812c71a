package resp

import "testing"

// Load balancers ask by PING whether a node is of use.
func TestPingFailsOnPartitionedNode(t *testing.T) {
	h := newHarness(t)
	c, sub := h.dial(), h.dial()
	sub.do("SUBSCRIBE", "news")
	c.expect("+PONG\r\n", "PING")
	h.rep.cutOff = true
	c.expect("-"+string(errMasterDown)+"\r\n", "PING")
	c.expect("-"+string(errMasterDown)+"\r\n", "PING", "text")
	sub.expect("*2\r\n$4\r\npong\r\n$0\r\n\r\n", "PING")
	h.rep.cutOff = false
	c.expect("+PONG\r\n", "PING")
}
