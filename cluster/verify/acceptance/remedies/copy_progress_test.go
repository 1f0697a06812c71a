package remedies

import (
	"fmt"
	"regexp"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "move-stuck", name: "stopped source", actions: []health.Action{health.CancelMove},
	beside: []string{"no-majority"},
	run: func(t *testing.T, s *scene) {
		source := s.moveToSecondShard()
		source.Kill()
		requestMove(s.Asked, "0", "1")
		s.follow(health.CancelMove, "")
		source.Start()
		s.expectEnd()
	},
}, remedyCase{
	kind: "import-stuck", name: "first synchronization without progress",
	run: func(t *testing.T, s *scene) {
		gate := s.holdFirstSync()
		s.WaitMax *= 2 // A copy is stuck after 30 seconds without data.
		s.seen()
		gate.Open()
		s.cutOver()
		s.expectEnd()
	},
}, remedyCase{
	kind: "partitioning-stuck", name: "stream created meanwhile", actions: []health.Action{"delete-stream"},
	beside: []string{"two-votes"},
	run: func(t *testing.T, s *scene) {
		// The stream is in the log of shard 2, but is not committed while FOXTAIL BALANCE looks for streams.
		c := s.startCluster(1)
		args := []string{"--shard", "2", "--cluster-node-timeout", "30000"}
		second := c.Of([]*harness.Node{c.Add(args...), c.Add(args...)})
		do(t, s.Asked, "RAFT", "SERVER", "PROMOTE", raftField(t, c.Nodes[2], "raft_node_id"))
		second.WaitVoters(2)
		s.moveDatabase(s.Asked, "0", "2")
		leader, follower := second.Leader(), second.Followers()[0]
		conn := connectTo(t, leader)
		follower.Pause()
		before := raftField(t, leader, "raft_last_index")
		sendAndLeave(t, conn, "FOXTAIL", "CHANGES", "changes", "MATCH", "*")
		leader.WaitFor("the entry of the stream", func() error {
			if raftField(t, leader, "raft_last_index") == before {
				return fmt.Errorf("the log ends at %s", before)
			}
			return nil
		})
		do(t, s.Asked, "FOXTAIL", "BALANCE", "CUT")
		follower.Signal(syscall.SIGCONT)

		s.follow("delete-stream", "")
		s.awaitMoves(s.Asked)
		s.expectEnd("two-votes")
	},
})

// raftField returns a field of INFO raft.
func raftField(t *testing.T, n *harness.Node, name string) string {
	t.Helper()
	match := regexp.MustCompile(`(?m)^` + name + `:(\S*)`).FindStringSubmatch(do(t, n, "INFO", "raft"))
	if match == nil {
		t.Fatalf("INFO lacks the field %s", name)
	}
	return match[1]
}

// connectTo returns a connection on which a write has succeeded. The first command of a connection needs a quorum.
func connectTo(t *testing.T, n *harness.Node) *harness.Conn {
	t.Helper()
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if v, err := conn.Do("SET", "connected", "1"); err != nil || v.IsError() {
		t.Fatalf("SET: %v, %v", v, err)
	}
	return conn
}

// sendAndLeave sends a command, and reads no reply.
func sendAndLeave(t *testing.T, conn *harness.Conn, args ...string) {
	t.Helper()
	if err := conn.Send(args...); err != nil {
		t.Fatal(err)
	}
}

func writeInDatabase(t *testing.T, n *harness.Node, db string, args ...string) {
	t.Helper()
	if _, err := client.Ask(t.Context(), n.Addr(), nil, []string{"SELECT", db}, args); err != nil {
		t.Fatal(err)
	}
}

func requestMove(n *harness.Node, db, shard string) {
	n.WaitFor("the start of a move", func() error {
		_, err := harness.Ask(n.Addr(), "FOXTAIL", "MOVE", "DB", db, "TO", shard)
		return err
	})
}

func (s *scene) awaitMoves(n *harness.Node) {
	s.t.Helper()
	if err := process.WaitMoves(n.Addr()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) moveDatabase(n *harness.Node, db, shard string) {
	s.t.Helper()
	requestMove(n, db, shard)
	s.awaitMoves(n)
}

// moveToSecondShard starts two shards, moves database 0 to the second one, and returns the node of that shard.
func (s *scene) moveToSecondShard() *harness.Node {
	s.t.Helper()
	second := s.startCluster(1).Add("--shard", "2")
	// The second move shows that shard 2 has finalized the first, so that database 0 can move back.
	s.moveDatabase(s.Asked, "0", "2")
	s.moveDatabase(s.Asked, "3", "2")
	return second
}
