package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// Redis deletes its data before it reads an RDB file, so a replica must get no file that may be too new for it.
func TestReplicaGetsOnlyAFileOfAProvenVersion(t *testing.T) {
	const (
		expiringField = "HSETEX k EX 1000 FIELDS 1 f v"
		idempotentID  = "XADD k IDMP shop 1 * f v"
		redis7        = "capa eof"
		redis8        = "capa eof capa rdb-channel-repl"
	)
	for _, test := range []struct{ write, handshake, declared, want string }{
		{"SET k v", redis7, "auto", "REDIS0010"},
		{expiringField, redis7, "auto", "CONFIG SET repl-redis-version 7.4"},
		{expiringField, redis7, "7.4", "REDIS0012"},
		{expiringField, redis8, "auto", "REDIS0012"},
		{expiringField, "capa eof version 9.0.0", "auto", "VALKEY080"},
		{idempotentID, redis8, "auto", "CONFIG SET repl-redis-version 8.6"},
		{idempotentID, redis8, "8.6", "REDIS0013"},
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
		replica, client := h.dial(), h.dial()
		client.expect("+OK\r\n", "CONFIG", "SET", "repl-redis-version", test.declared)
		if reply := client.do(strings.Fields(test.write)...); reply[0] == '-' {
			t.Fatal(reply)
		}

		replica.expect("+OK\r\n", strings.Fields("REPLCONF "+test.handshake)...)
		got := replica.do("PSYNC", "?", "-1")
		for !strings.HasPrefix(got, "-") && replica.replicaStream.state != replicaLoads {
			(<-posts)()
			h.runUntilIdle(replica)
			got += replica.takeOutput()
		}
		isRefused := strings.HasPrefix(got, "-ERR")
		if !strings.Contains(got, test.want) || isRefused != strings.HasPrefix(test.want, "CONFIG") {
			t.Errorf("%+v: the replica gets %q", test, got)
		}
	}
}
