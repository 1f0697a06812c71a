package resp

import "testing"

// CLIENT PAUSE WRITE holds every command that Redis would replicate, which includes PFCOUNT, PUBLISH and EVAL. Other
// commands keep running.
func TestPauseWriteBlocksAllReplicatedCommands(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	var stopped []*testConn
	want := []string{"+OK\r\n", ":0\r\n", ":0\r\n", ":0\r\n", ":1\r\n"}
	for _, words := range [][]string{{"SET", "k", "v"}, {"PFCOUNT", "h"}, {"PUBLISH", "c", "m"}, {"SPUBLISH", "c", "m"},
		{"EVAL", "return 1", "0"}} {
		c := h.dial()
		c.expect("", words...)
		stopped = append(stopped, c)
	}
	reader := h.dial()
	reader.expect("$-1\r\n", "GET", "k")
	reader.expect(":1\r\n", "EVAL_RO", "return 1", "0")
	reader.expect(":1\r\n", "EVAL", "#!lua flags=no-writes\nreturn 1", "0")
	reader.expect("$40\r\n7f923f79fe76194c868d7e1d0820de36700eb649\r\n", "SCRIPT", "LOAD", "return 2")
	reader.do("MULTI")
	reader.do("EVAL", "#!lua flags=no-writes\nreturn 1", "0")
	reader.expect("*1\r\n:1\r\n", "EXEC")
	admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	h.turn(append(stopped, admin)...)
	for i, c := range stopped {
		if got := c.takeOutput(); got != want[i] {
			t.Errorf("after the pause, command %d: %q, want %q", i, got, want[i])
		}
	}
}
