package resp

import "testing"

// Connections reuse each other's buffers for watched keys and finished transactions. The old content of a buffer must
// not affect its next user.
func TestReusedTransactionMemoryKeepsConnectionsApart(t *testing.T) {
	h := newHarness(t)
	a, b := h.dial(), h.dial()
	for _, ending := range []string{"UNWATCH", "MULTI|SET old 1|DISCARD", "MULTI|GET old|EXEC"} {
		for changed, want := range map[string][2]string{
			"old": {"*1\r\n$1\r\na\r\n", "*1\r\n$1\r\nb\r\n"},
			"aaa": {"*-1\r\n", "*1\r\n$1\r\nb\r\n"},
			"bbb": {"*1\r\n$1\r\na\r\n", "*-1\r\n"},
		} {
			a.sendPipeline("MSET a a b b|WATCH old older|" + ending + "|WATCH aaa")
			h.runUntilIdle(a)
			b.sendPipeline("WATCH bbb|MULTI|GET b")
			h.runUntilIdle(b)
			a.sendPipeline("SET " + changed + " 1|MULTI|GET a")
			h.runUntilIdle(a)
			for i, c := range []*testConn{a, b} {
				c.takeOutput()
				if got := c.do("EXEC"); got != want[i] {
					t.Errorf("after %s and a change of %s, connection %d got %q", ending, changed, i, got)
				}
			}
		}
	}
}
