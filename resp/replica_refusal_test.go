package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// newRefusingNode returns a node that has run the write. finishJob completes the node's next background job.
func newRefusingNode(t *testing.T, write string) (h *harness, finishJob func()) {
	h = newHarness(t)
	h.rep.status.Level = engine.Level
	posts := make(chan func(), 16)
	h.srv.background = func(work, done func()) {
		go func() {
			work()
			posts <- done
		}()
	}
	h.dial().do(strings.Fields(write)...)
	return h, func() { (<-posts)() }
}

func TestStatusShowsARecentRefusalOfAReplica(t *testing.T) {
	for write, want := range map[string]string{
		"XADD private * body " + strings.Repeat("x", 16378): "repl-redis-version=8.8",
		"XADD private IDMP shop 1 * f v":                    "repl-redis-version=8.6",
		"JSON.SET private $ 1":                              "repl-json=yes",
	} {
		h, finishJob := newRefusingNode(t, write)
		expectShown := func(want string) {
			t.Helper()
			if got := h.srv.NodeStatus().ReplicaRefused; got != want {
				t.Errorf("%.30s: the status shows %q, want %q", write, got, want)
			}
		}

		replica, client := h.dial(), h.dial()
		expectShown("")

		replica.expect("+OK\r\n", "REPLCONF", "capa", "eof", "capa", "rdb-channel-repl")
		got := replica.do("PSYNC", "?", "-1")
		for got == "" {
			finishJob()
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

func TestOnlyARefusedReplicaPausesBeforeItsNextAttempt(t *testing.T) {
	h, finishJob := newRefusingNode(t, "JSON.SET k $ 1")
	refused, other := h.dial(), h.dial()
	expectRefusal := func(what string) {
		t.Helper()
		if refused.replicaStream.state != replicaSyncs {
			t.Fatalf("%s has started no scan", what)
		}
		finishJob()
		h.runUntilIdle(refused)
		if got := refused.takeOutput(); !strings.HasPrefix(got, `-ERR key "k"`) {
			t.Fatalf("%s gets %q", what, got)
		}
	}

	refused.expect("", "PSYNC", "?", "-1")
	expectRefusal("PSYNC")
	refused.expect("", "SYNC")
	if state := refused.replicaStream.state; state != replicaWaits {
		t.Fatalf("right after a refusal, the replica is in the state %d", state)
	}

	other.expect("", "PSYNC", "?", "-1")
	if state := other.replicaStream.state; state != replicaSyncs {
		t.Fatalf("another replica is in the state %d", state)
	}
	finishJob()

	h.now.Mono += refusalPause
	h.turn()
	expectRefusal("SYNC after the pause")
}
