package resp

import (
	"log/slog"
	"strings"
	"testing"
)

// captureLog returns a buffer that receives the log of the server from now on.
func (h *harness) captureLog() *strings.Builder {
	var log strings.Builder
	h.srv.log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

func TestClusterCommandsAtThePlainPortGetTheErrorOfRedis(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	log := h.captureLog()
	expect := func(request string, messages int) {
		t.Helper()
		c.expect("-ERR This instance has cluster support disabled\r\n", strings.Fields(request)...)
		if got := strings.Count(log.String(), "--cluster-client-port"); got != messages {
			t.Errorf("after %s, the log has the advice %d times, want %d:\n%s", request, got, messages, log)
		}
	}
	expect("CLUSTER INFO", 0)
	expect("READONLY", 0)
	for i, request := range []string{"CLUSTER SLOTS", "cluster shards", "CLUSTER NODES"} {
		expect(request, i+1)
		c = h.dial()
		expect(request, i+1)
		h.now.Mono += topologyAdvicePause
	}
}

func TestSentinelAtThePlainPortNamesTheDirective(t *testing.T) {
	const (
		unknown = "-ERR unknown command 'sentinel', with args beginning with: "
		advice  = "(use the client's standalone mode, " +
			"or start the nodes with --sentinel-port and connect to that port)\r\n"
	)
	c := newHarness(t).dial()
	c.expect(unknown+advice, "sentinel")
	c.expect(unknown+"'get-master-addr-by-name' 'shop' "+advice, "sentinel", "get-master-addr-by-name", "shop")
}
