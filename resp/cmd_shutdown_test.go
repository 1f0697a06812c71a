package resp

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestShutdownValidatesOptionsAndCanBeAborted(t *testing.T) {
	h := newHarness(t)
	op := &h.rep.operator
	c, other := h.dial(), h.dial()
	for _, options := range [][]string{{"FOO"}, {"SAVE", "NOSAVE"}, {"ABORT", "NOW"}, {"abort", "nosave"}} {
		c.expect("-ERR syntax error\r\n", append([]string{"SHUTDOWN"}, options...)...)
	}
	if len(op.calls) != 0 {
		t.Fatalf("a wrong SHUTDOWN calls %q", op.calls)
	}
	other.expect("-ERR No shutdown in progress.\r\n", "SHUTDOWN", "ABORT")

	c.expect("", "SHUTDOWN", "nosave")
	other.expect(":0\r\n", "CLIENT", "UNBLOCK", fmt.Sprint(c.id))
	other.expect("+OK\r\n", "SHUTDOWN", "ABORT")
	h.rest(c)
	if got := c.got(); got != "-"+string(errShutdown)+"\r\n" {
		t.Errorf("an aborted SHUTDOWN gets %q", got)
	}

	c.expect("", "SHUTDOWN", "SAVE", "NOW", "FORCE")
	if want := []string{"shutdown false", "abort", "shutdown true"}; !slices.Equal(op.calls, want) {
		t.Errorf("calls %q, want %q", op.calls, want)
	}
	h.srv.BeginShutdown()
	h.rest(c)
	if got := c.got(); got != "" || !c.sock.closed {
		t.Errorf("the client of SHUTDOWN gets %q, and is closed: %v", got, c.sock.closed)
	}
}

// SHUTDOWN SAVE leaves a file where there is nothing else, or the node goes on.
func TestShutdownInMemorySaves(t *testing.T) {
	h := newHarness(t, "--appendonly", "no")
	c := h.dial()
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: nameTooLong}}); err != nil {
		t.Fatal(err)
	}
	c.expect("-"+string(errShutdown)+"\r\n", "SHUTDOWN", "SAVE")
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: "dump.rdb"}}); err != nil {
		t.Fatal(err)
	}
	c.expect("", "SHUTDOWN", "SAVE")
	if _, err := os.Stat(filepath.Join(h.cfg.Str("dir"), "dump.rdb")); err != nil || !slices.Equal(h.rep.operator.calls, []string{"shutdown false"}) {
		t.Errorf("%v, calls %q", err, h.rep.operator.calls)
	}
}
