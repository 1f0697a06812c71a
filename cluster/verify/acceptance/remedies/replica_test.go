package remedies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/redis"
	"github.com/laurocaetano/foxtail/resp/health"
)

// writeToRedis sets a new key at a source. expectEnd then demands the key.
func (s *scene) writeToRedis(source *redis.Server) {
	s.t.Helper()
	key := fmt.Sprint("kept", len(s.written))
	source.Do("SET", key, key)
	s.written = append(s.written, key)
}

// startReplica starts a node that replicates from a new Redis, and waits until the node has the source's data.
func (s *scene) startReplica() (source *redis.Server) {
	s.t.Helper()
	source = redis.Start(s.t)
	s.writeToRedis(source)
	s.Asked = harness.Start(s.t, 1).Nodes[0]
	do(s.t, s.Asked, "REPLICAOF", "127.0.0.1", source.Port)
	s.expectData(s.Asked)
	return source
}

// holdFirstSync starts a node whose first synchronization stands still until the gate opens.
func (s *scene) holdFirstSync() redis.Gate {
	s.t.Helper()
	source := redis.Start(s.t)
	source.Fill(10_000)
	s.writeToRedis(source)
	gate := source.StartGate()
	s.Asked = harness.Start(s.t, 1).Nodes[0]
	do(s.t, s.Asked, "REPLICAOF", "127.0.0.1", gate.Port)
	return gate
}

// restartSourceEmpty starts a replica, and restarts its source without data, which stops the replication for good.
func (s *scene) restartSourceEmpty() *redis.Server {
	s.t.Helper()
	source := s.startReplica()
	source.Kill()
	if err := os.Remove(filepath.Join(source.Dir, "dump.rdb")); err != nil {
		s.t.Fatal(err)
	}
	source.Launch()
	s.Await("the refusal of the empty source", func(*obedient.Report) error {
		if !strings.Contains(s.seen().Detail, "lost all its data") {
			return errors.New("the finding has another error")
		}
		return nil
	})
	return source
}

// cutOver waits until the status shows a working replica, and follows the advice to complete the migration.
func (s *scene) cutOver() {
	s.t.Helper()
	s.Run(s.Advised("replica", health.EndReplication, "complete the migration"))
}

// requestCopy asks a node for a full synchronization, as a replica does whose handshake proves no version of Redis.
func requestCopy(n *harness.Node) error {
	v, err := harness.Ask(n.Addr(), "PSYNC", "?", "-1")
	if err == nil && !strings.HasPrefix(v.Str, "FULLRESYNC") {
		err = fmt.Errorf("PSYNC replies %q", v.Str)
	}
	return err
}

var _ = register(remedyCase{
	kind: "replica", name: "working replica", actions: []health.Action{health.EndReplication},
	run: func(t *testing.T, s *scene) {
		source := s.startReplica()
		cutover := s.step(health.EndReplication, "complete the migration")
		s.writeToRedis(source)
		s.Run(cutover)
		s.expectEnd()
	},
}, remedyCase{
	kind: "replica-syncing", name: "first synchronization",
	run: func(t *testing.T, s *scene) {
		gate := s.holdFirstSync()
		if notice := s.seen(); notice.Level != "well" {
			t.Errorf("the synchronization has the level %s", notice.Level)
		}
		gate.Open()
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "in-progress", name: "first synchronization", beside: []string{"replica-syncing"},
	run: func(t *testing.T, s *scene) {
		gate := s.holdFirstSync()
		s.Await("the progress", func(*obedient.Report) error {
			if !strings.Contains(s.seen().Detail, " KB after ") {
				return errors.New("the notice has no amount")
			}
			return nil
		})
		gate.Open()
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "source-silent", name: "suspended source",
	run: func(t *testing.T, s *scene) {
		source := s.startReplica()
		source.Signal(syscall.SIGSTOP)
		s.WaitMax *= 2
		s.seen()
		source.Signal(syscall.SIGCONT)
		s.writeToRedis(source)
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "source-lost", name: "lost source", actions: []health.Action{health.EndReplication},
	run: func(t *testing.T, s *scene) {
		s.startReplica().Kill()
		s.follow(health.EndReplication, "permanently lost")
		s.expectEnd()
	},
}, remedyCase{
	kind: "source-lost", name: "source that has restarted without data", actions: []health.Action{health.EndReplication},
	run: func(t *testing.T, s *scene) {
		s.restartSourceEmpty()
		s.follow(health.EndReplication, "has lost data")
		s.expectEnd()
	},
}, remedyCase{
	kind: "source-lost", name: "source that is restored", actions: []health.Action{health.Resynchronize},
	run: func(t *testing.T, s *scene) {
		source := s.restartSourceEmpty()
		restart := s.step(health.Resynchronize, "has all its data")
		source.Do("SET", s.written[0], s.written[0])
		s.writeToRedis(source)
		s.Run(restart)
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "source-failed-over", name: "failover of Redis", actions: []health.Action{health.Resynchronize},
	run: func(t *testing.T, s *scene) {
		source := s.startReplica()
		successor := redis.Start(t, "--replicaof", "127.0.0.1", source.Port)
		within(t, s.WaitMax, "the replica of Redis", func() error {
			if !strings.Contains(successor.Do("INFO", "replication"), "master_link_status:up") {
				return errors.New("the replica is not connected")
			}
			return nil
		})
		successor.Do("REPLICAOF", "NO", "ONE")
		source.Do("REPLICAOF", "127.0.0.1", successor.Port)
		resume := s.step(health.Resynchronize, "")

		source.Kill()
		s.writeToRedis(successor)
		s.Run(resume)
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "replica-refused", name: "replica of an unknown version", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1)
		do(t, s.Asked, "HSETEX", "session", "EX", "100000", "FIELDS", "1", "field", "value")
		// The status shows only recent refusals, so the replica repeats its request as Redis does.
		s.Await("a refusal", func(r *obedient.Report) error {
			if requestCopy(s.Asked) == nil {
				t.Fatal("the node has not refused the replica")
			}
			if len(r.OfKind("replica-refused")) == 0 {
				return errors.New("the finding is absent")
			}
			return nil
		})
		s.follow(health.FixConfig, "")
		if err := requestCopy(s.Asked); err != nil {
			t.Error(err)
		}
		s.expectEnd()
	},
})
