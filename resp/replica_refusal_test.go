package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/field"
	"github.com/laurocaetano/foxtail/engine"
)

func TestStatusShowsARecentRefusalOfAReplica(t *testing.T) {
	for write, want := range map[string]string{
		"XADD private * body " + strings.Repeat("x", 16378): "repl-redis-version=8.8",
		"XADD private IDMP shop 1 * f v":                    "repl-redis-version=8.6",
		"JSON.SET private $ 1":                              "repl-json=yes",
	} {
		h := newHarness(t)
		h.rep.status.Level = engine.Level
		posts := make(chan func(), 16)
		h.srv.background = func(work, done func()) {
			go func() {
				work()
				posts <- done
			}()
		}
		expectShown := func(want string) {
			t.Helper()
			if got := valueOf(h.srv.NodeStatus(), field.ReplicaRefused); got != want {
				t.Errorf("%.30s: the status shows %q, want %q", write, got, want)
			}
		}

		replica, client := h.dial(), h.dial()
		client.do(strings.Fields(write)...)
		expectShown("")

		replica.expect("+OK\r\n", "REPLCONF", "capa", "eof", "capa", "rdb-channel-repl")
		got := replica.do("PSYNC", "?", "-1")
		for got == "" {
			(<-posts)()
			h.runUntilIdle(replica)
			got = replica.takeOutput()
		}
		if !strings.HasPrefix(got, `-ERR key "private"`) {
			t.Fatalf("%.30s: the replica gets %.60q", write, got)
		}

		h.now.Mono += 9 * time.Second
		h.turn()
		expectShown(want)
		h.now.Mono += 2 * time.Second
		h.turn()
		expectShown("")
		if info := client.do("INFO", "replication"); !strings.Contains(info, "replica_refusals:1\r") {
			t.Errorf("%.30s: INFO has %s", write, info)
		}
	}
}
