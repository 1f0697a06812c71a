package remedies

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/resp/health"
)

// sendWithoutWaiting sends a command to the asked node, on a connection that stays open until the test ends.
func (s *scene) sendWithoutWaiting(args ...string) {
	s.t.Helper()
	conn, err := harness.Dial(s.Asked.Addr())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	if err := conn.Send(args...); err != nil {
		s.t.Fatal(err)
	}
}

var _ = register(remedyCase{
	kind: "busy", name: "endless script", actions: []health.Action{health.KillScript},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1, "--busy-reply-threshold", "50")
		s.sendWithoutWaiting("EVAL", "redis.call('DEL', KEYS[1]); while true do end", "1", s.written[0])
		s.follow(health.KillScript, "End the command")
		s.expectEnd()
	},
}, remedyCase{
	kind: "busy", name: "endless function", actions: []health.Action{health.KillScript},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1, "--busy-reply-threshold", "50")
		do(t, s.Asked, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() while true do end end)")
		s.sendWithoutWaiting("FCALL", "f", "0")
		kill := s.step(health.KillScript, "For a function, send FUNCTION KILL instead")
		kill.Command = strings.Replace(kill.Command, "SCRIPT KILL", "FUNCTION KILL", 1)
		s.Run(kill)
		s.expectEnd()
	},
}, remedyCase{
	kind: "busy", name: "script whose writes cannot be undone", actions: []health.Action{health.KillScript},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1, "--busy-reply-threshold", "50")
		// A script that has often been short runs without a savepoint.
		const script = "redis.call('INCR', KEYS[1]); while ARGV[1] == 'endless' do end"
		for range 20 {
			do(t, s.Asked, "EVAL", script, "1", "counter", "short")
		}
		s.sendWithoutWaiting("EVAL", script, "1", "counter", "endless")
		forced := s.step(health.KillScript, "half done")
		if _, err := s.ask(s.Asked.Addr(), "SCRIPT", "KILL"); err == nil || !strings.Contains(err.Error(), "UNKILLABLE") {
			t.Fatalf("SCRIPT KILL gets %v, want -UNKILLABLE", err)
		}
		s.Run(forced)
		s.expectEnd()
	},
}, remedyCase{
	kind: "paused", name: "pause of all commands", actions: []health.Action{health.Unpause},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1)
		do(t, s.Asked, "CLIENT", "PAUSE", "600000", "ALL")
		s.follow(health.Unpause, "")
		s.expectEnd()
	},
}, remedyCase{
	kind: "paused", name: "pause of writes at another node", actions: []health.Action{health.Unpause},
	run: func(t *testing.T, s *scene) {
		do(t, s.startCluster(3).Nodes[1], "CLIENT", "PAUSE", "600000", "WRITE")
		s.follow(health.Unpause, "")
		s.expectEnd()
	},
}, remedyCase{
	kind: "loading", name: "restart", actions: []health.Action{health.Wait},
	run: func(t *testing.T, s *scene) {
		// The disk holds the node in its start, and counts as stalled only after half of failover-hold.
		n := s.startCluster(1, "--failover-hold", "60000").Nodes[0]
		n.Kill()
		n.AllowStall()
		if err := n.Stall(); err != nil {
			t.Fatal(err)
		}
		n.Launch()
		s.Perform(s.step(health.Wait, ""), func() {
			if err := n.EndStall(); err != nil {
				t.Fatal(err)
			}
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "stopping", name: "node that the quorum still needs", beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3, "--shutdown-timeout", "600")
		c.Nodes[0].Kill()
		s.Advised("node-down", health.StartNode, "")
		c.Nodes[1].Signal(syscall.SIGTERM)
		s.seen()
		c.Nodes[0].Start()
		if err := c.Nodes[1].WaitExit(); err != nil {
			t.Fatal(err)
		}
		s.expectEnd("node-down")
	},
}, remedyCase{
	kind: "removed", name: "removed node that still runs", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		removed := s.Asked
		id := regexp.MustCompile(`raft_node_id:(\w+)`).FindStringSubmatch(do(t, removed, "INFO", "raft"))[1]
		do(t, c.Nodes[0], "RAFT", "SERVER", "REMOVE", id)
		s.Perform(s.step(health.RejoinNode, ""), func() {
			if err := removed.Stop(); err != nil {
				t.Fatal(err)
			}
			removed.Dir = t.TempDir()
			removed.Start()
		})
		c.WaitVoters(3)
		s.expectEnd()
	},
}, remedyCase{
	kind: "unexplained", name: "link that is slower than failover-hold", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, "--failover-hold", "20", "--appendonly", "no")
		c.Set(0, 2, network.Condition{Delay: 50 * time.Millisecond})
		s.Perform(s.step(health.CheckNetwork, ""), c.Heal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "indexing", name: "restart with a costly index", actions: []health.Action{health.Wait},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(2)
		const fill = `for i = 1, 1000 do
			local floats = {}
			for j = 1, 16 do floats[j] = struct.pack('f', math.random() + ARGV[1]) end
			redis.call('HSET', 'doc:' .. ARGV[1] .. ':' .. i, 'v', table.concat(floats):rep(64))
		end`
		for part := range strings.FieldsSeq("0.01 0.02 0.03 0.04 0.05 0.06 0.07 0.08 0.09 0.1") {
			do(t, s.Asked, "EVAL", fill, "0", part)
		}
		s.Asked = c.Nodes[0]
		c.Nodes[1].Kill()
		// The build is long on purpose, and dropping the index takes the place of its end.
		do(t, s.Asked, strings.Fields("FT.CREATE docs PREFIX 1 doc: SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 1024 "+
			"DISTANCE_METRIC L2 M 200 EF_CONSTRUCTION 4000")...)
		c.Nodes[1].Launch()
		s.Perform(s.step(health.Wait, ""), func() { do(t, s.Asked, "FT.DROPINDEX", "docs") })
		s.expectEnd()
		s.expectData(c.Nodes[1])
	},
})
