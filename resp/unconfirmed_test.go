package resp

import (
	"strings"
	"testing"
)

// The log checks a user's rights again, but not the password, so a session that is unconfirmed must propose nothing.
func TestUnconfirmedSessionCannotHideAChangeAmongOwnDirectives(t *testing.T) {
	n := newCutOffNode(t)
	c := n.client(Standalone)
	c.expect("+OK\r\n", "AUTH", "app", "old")
	for _, line := range []string{
		"CONFIG SET loglevel debug requirepass mine",
		"CONFIG SET loglevel debug maxmemory 1",
	} {
		if got := n.ask(c, line); !strings.HasPrefix(got, "-MASTERDOWN") {
			t.Errorf("%s: got %q", line, got)
		}
	}
	if len(n.rep.queue) > 0 || n.srv.writes.batch.Len() > 0 || n.srv.access.users.CanLogin("default", []byte("mine")) {
		t.Error("an unconfirmed session has proposed an operation")
	}
}
