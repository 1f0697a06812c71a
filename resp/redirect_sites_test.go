package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestStoppingNodeRedirectsNoClientToAStandby(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Number = 1
	h.rep.status.Groups = []nodestatus.Group{{Group: 1, Members: []nodestatus.Member{
		{Number: 1, Serves: true},
		{Number: 2, Host: "10.0.0.2", Port: 6379, Serves: true, Since: 1},
		{Number: 3, Host: "10.1.0.3", Port: 6379, Serves: true, Since: 2, IsStandby: true},
	}}}
	c := h.dial()
	c.do("HELLO", "3")
	c.expect("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON", "moving-endpoint-type", "internal-ip")
	c.expect("+OK\r\n", "CLIENT", "SETINFO", "lib-name", "redis-py")
	h.srv.BeginShutdown()
	h.runUntilIdle(c)
	if got := c.takeOutput(); !strings.HasSuffix(got, "10.0.0.2:6379\r\n") {
		t.Errorf("got %q, want the address of the other voter", got)
	}
}
