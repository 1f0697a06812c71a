package remedies

import (
	"errors"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "old-directories", name: "shard of one node",
	actions: []health.Action{health.AddNode, health.PromoteNode, health.RemoveNode},
	run: func(t *testing.T, s *scene) {
		s.returnOldDirectories(1)
		s.StartElsewhere(s.step(health.AddNode, "another address"))
		removal := s.step(health.RemoveNode, "the successor of fox1")
		s.follow(health.PromoteNode, "")
		s.Run(removal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "old-directories", name: "shard of three nodes", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		for _, n := range s.returnOldDirectories(3) {
			s.Perform(s.step(health.RejoinNode, "Stop "+n.Name+","), func() {
				s.stopForRepair(n)
				s.moveDirectoryAside(n)
				n.Launch()
			})
		}
		s.expectEnd()
	},
})

// returnOldDirectories moves database 0 to a second shard with the given number of nodes. All of them then start once
// without their directories, and again with the directories. It returns those nodes.
func (s *scene) returnOldDirectories(count int) (nodes []*harness.Node) {
	s.t.Helper()
	c := s.startCluster(1)
	for _, name := range []string{"fox1", "fox2", "fox3"}[:count] {
		n := c.Add("--shard", "2", "--node-name", name)
		n.Name = name
		nodes = append(nodes, n)
	}
	c.Of(nodes).WaitVoters(count)
	s.moveFirstDatabase()

	for _, n := range nodes {
		n.Kill()
	}
	var directories []string
	for _, n := range nodes {
		directories = append(directories, s.moveDirectoryAside(n))
		n.Launch()
	}
	s.Advised("shard-lost", health.AbandonShard, "")

	for _, n := range nodes {
		n.Kill()
	}
	for i, n := range nodes {
		s.putDirectoryBack(n, directories[i])
		n.Launch()
	}
	s.write(s.Asked)
	return nodes
}

// moveFirstDatabase moves database 0 to shard 2, and waits for the end of the move.
func (s *scene) moveFirstDatabase() {
	s.t.Helper()
	within(s.t, s.WaitMax, "the start of the move", func() error {
		_, err := s.ask(s.Asked.Addr(), "FOXTAIL", "MOVE", "DB", "0", "TO", "2")
		return err
	})
	within(s.t, harness.ManyCommitsMax, "the end of the move", func() error {
		v, err := s.ask(s.Asked.Addr(), "FOXTAIL", "SHARDS")
		if err != nil {
			return err
		}
		if len(v.Elems[0].Field("moves").Elems) > 0 || len(v.Elems[1].Field("databases").Elems) == 0 {
			return errors.New("the database is still moving")
		}
		return nil
	})
}
