package remedies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/health"
)

var holdLevel = []string{"--feature-level-max", fmt.Sprint(engine.Level - 1)}

var _ = register(remedyCase{
	kind: "shard-lost", name: "emptied shard", actions: []health.Action{health.AbandonShard},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(1).Add("--shard", "2")
		s.moveDatabase(s.Asked, "3", "2")
		s.lose(second)
		second.Launch()
		s.follow(health.AbandonShard, "")
		s.expectEnd("data-lost")
		writeInDatabase(t, s.Asked, "3", "SET", "k", "v")
	},
}, remedyCase{
	kind: "unserved", name: "survivor that has missed the partitioning", actions: []health.Action{"partition"},
	beside: []string{"node-down", "data-lost"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(2)
		second := c.Add("--shard", "2")
		for range 20 { // Both shards get some of the keys.
			s.write(s.Asked)
		}
		s.Asked.Kill()
		requestPartitioning(second)
		s.awaitMoves(second)
		killEach(c.Nodes[0], second)
		runProgram(t, "recover", "--yes", "--ignore-shards", s.Asked.Dir)
		s.Asked.Launch()
		second.Launch()

		s.follow("partition", "")
		s.awaitMoves(s.Asked)
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "level-waits", name: "removed voter of a shard without a quorum",
	beside: []string{"no-majority", "leaving"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1, holdLevel...)
		c.Add("--shard", "2")
		held := c.Add(append([]string{"--shard", "2"}, holdLevel...)...)
		id := raftField(t, held, "raft_node_id")
		do(t, s.Asked, "RAFT", "SERVER", "PROMOTE", id)
		c.Of(c.Nodes[1:]).WaitVoters(2)
		held.Kill()
		do(t, s.Asked, "CONFIG", "SET", "feature-level-max", "0")
		sendAndLeave(t, connectTo(t, s.Asked), "RAFT", "SERVER", "REMOVE", id)

		s.seen()
		s.Start(s.Advised("no-majority", health.StartNode, ""))
		s.expectEnd()
	},
}, remedyCase{
	kind: "upgrade-unfinished", name: "one old node", actions: []health.Action{health.UpgradeNode, health.StartNode},
	run: func(t *testing.T, s *scene) {
		old := harness.NewNode(t, "old")
		old.Exe = filepath.Join(t.TempDir(), "foxtail")
		installProgram(t, lastRelease(t), old.Exe)
		old.Start()
		c := harness.Start(t, 0).Of([]*harness.Node{old})
		c.Add()
		s.Asked = c.Add()
		c.WaitVoters(3)
		s.write(s.Asked)

		shutdown, start := s.step(health.UpgradeNode, ""), s.step(health.StartNode, "Then")
		installProgram(t, harness.Binary(t), old.Exe)
		s.Run(shutdown)
		if err := old.WaitExit(); err != nil {
			t.Fatal(err)
		}
		s.Start(start)
		s.expectEnd()
		s.expectData(old)
	},
}, remedyCase{
	kind: "level-held", name: "two nodes", actions: []health.Action{"release-level"},
	run: func(t *testing.T, s *scene) {
		for _, n := range s.startCluster(2, holdLevel...).Nodes {
			s.follow("release-level", shownName(n))
		}
		s.expectEnd()
		within(t, s.WaitMax, "the new level", func() error {
			if level := raftField(t, s.Asked, "raft_level"); level != fmt.Sprint(engine.Level) {
				return fmt.Errorf("the level is %s", level)
			}
			return nil
		})
	},
})

// installProgram makes path a link to a program.
func installProgram(t *testing.T, program, path string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(path), os.Symlink(program, path)); err != nil {
		t.Fatal(err)
	}
}

func requestPartitioning(n *harness.Node) {
	n.WaitFor("the partitioning", func() error {
		_, err := harness.Ask(n.Addr(), "FOXTAIL", "BALANCE", "CUT")
		return err
	})
}
