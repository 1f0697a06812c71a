package acceptance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/health"
)

// obedientOperator runs the commands that foxtail status prints, exactly as they are printed.
type obedientOperator struct {
	t        *testing.T
	asked    *harness.Node // the node that gives the status
	dir      string        // the working directory of the commands
	followed []health.Action
}

// advised waits until the status has a step with the action whose text contains part, and returns the command that
// foxtail status prints below that text.
func (o *obedientOperator) advised(action health.Action, part string) (command string) {
	o.t.Helper()
	within(o.t, harness.WaitMax, "the advice "+string(action), func() error {
		report, err := judge(o.asked)
		if err != nil {
			return err
		}
		for _, trouble := range report.Troubles {
			for _, step := range trouble.Steps {
				if step.Action != action || !strings.Contains(step.Text, part) {
					continue
				}
				out, err := child.Command(harness.Binary(o.t), "status", o.asked.Addr()).CombinedOutput()
				printed := regexp.MustCompile(regexp.QuoteMeta(step.Text) + `\n {6}(.*)\n`).FindSubmatch(out)
				if printed == nil {
					return fmt.Errorf("no command follows %q (%v):\n%s", step.Text, err, out)
				}
				command = string(printed[1])
				return nil
			}
		}
		return fmt.Errorf("the status has no such step: %+v", report.Troubles)
	})
	o.followed = append(o.followed, action)
	return command
}

func (o *obedientOperator) shell(command string, env ...string) *exec.Cmd {
	cmd := child.Command("bash", "-c", command)
	cmd.Dir = o.dir
	cmd.Env = append(os.Environ(), env...)
	return cmd
}

// run runs a command to its end, and answers its question, if any. redis-cli exits with 0 after an error reply.
func (o *obedientOperator) run(command string) {
	o.t.Helper()
	cmd := o.shell(command)
	cmd.Stdin = strings.NewReader("yes\n")
	out, err := cmd.CombinedOutput()
	if err != nil || regexp.MustCompile(`^(ERR|NO[A-Z]+|MASTERDOWN|READONLY|OOM) `).Match(out) {
		o.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// follow runs the command of a step.
func (o *obedientOperator) follow(action health.Action, part string) {
	o.t.Helper()
	o.run(o.advised(action, part))
}

// start runs a command that starts a node, until the test ends.
func (o *obedientOperator) start(command string, env ...string) {
	o.t.Helper()
	var log strings.Builder
	cmd := o.shell(command, env...)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() {
		if err := cmd.Process.Kill(); err != nil {
			o.t.Error(err)
		}
		_ = cmd.Wait() // Wait only reports the kill signal.
		if o.t.Failed() {
			o.t.Logf("%s:\n%s", command, log.String())
		}
	})
}

// startElsewhere is like start for a command that is meant for another machine. Variables give the node its own ports.
func (o *obedientOperator) startElsewhere(command string, env ...string) {
	o.t.Helper()
	o.start(command, append(env, "FOXTAIL_BIND=127.0.0.1", fmt.Sprint("FOXTAIL_PORT=", harness.FreePort(o.t)),
		fmt.Sprint("FOXTAIL_CLUSTER_PORT=", harness.FreePort(o.t)))...)
}

// expectEnd waits until the cluster serves, and has no findings except for the given kinds. A slow disk comes from the
// test's machine, and CONFIG SET makes a directive differ from the configuration.
func (o *obedientOperator) expectEnd(remaining ...health.Kind) {
	o.t.Helper()
	remaining = append(remaining, "disk-slow", "directive-differs")
	within(o.t, harness.WaitMax, "the end of the problem", func() error {
		report, err := judge(o.asked)
		remains := func(t health.Trouble) bool { return !slices.Contains(remaining, t.Kind) }
		if err == nil && (len(report.Outages) > 0 || slices.ContainsFunc(report.Troubles, remains)) {
			err = fmt.Errorf("the status says %q: %+v", report.Headline, report.Troubles)
		}
		return err
	})
}

// startCluster starts nodes with a key, and asks the last one for the status. The first node has no join.
func (o *obedientOperator) startCluster(nodes int, args ...string) *harness.Cluster {
	c := harness.Start(o.t, nodes, args...)
	o.asked = c.Nodes[nodes-1]
	do(o.t, o.asked, "SET", "kept", "1")
	return c
}

// expectData waits until a node has the key of startCluster, which a second cluster would lack.
func (o *obedientOperator) expectData(n *harness.Node) {
	o.t.Helper()
	within(o.t, harness.WaitMax, "the data of "+n.Name, repliesWith(n, "1", "GET", "kept"))
}

// lose kills a node, and deletes its directory.
func (o *obedientOperator) lose(n *harness.Node) {
	o.t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.Dir); err != nil {
		o.t.Fatal(err)
	}
}

// deleteLog deletes the log files of a running node. The other files stay, because the node may be writing them.
func (o *obedientOperator) deleteLog(n *harness.Node) {
	o.t.Helper()
	err := filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".seg" {
			return os.Remove(path)
		}
		return err
	})
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *obedientOperator) fillMemory() {
	o.startCluster(1)
	do(o.t, o.asked, "SETRANGE", "large", "9000000", "x")
	used := regexp.MustCompile(`used_memory:(\d+)`).FindStringSubmatch(do(o.t, o.asked, "INFO", "memory"))[1]
	do(o.t, o.asked, "CONFIG", "SET", "maxmemory", used)
}

func (o *obedientOperator) replicate() (source *harness.Node) {
	source = o.startCluster(1).Nodes[0]
	o.asked = harness.Start(o.t, 1).Nodes[0]
	do(o.t, o.asked, "REPLICAOF", "127.0.0.1", fmt.Sprint(source.Port))
	o.expectData(o.asked)
	return source
}

func (o *obedientOperator) move(db, shard string) {
	o.asked.WaitFor("the start of a move", func() error {
		_, err := harness.Ask(o.asked.Addr(), "FOXTAIL", "MOVE", "DB", db, "TO", shard)
		return err
	})
}

// adviceCases cause a problem, and follow the advice until the problem ends. Each case must follow its actions.
var adviceCases = []struct {
	name    string
	actions []health.Action
	run     func(t *testing.T, o *obedientOperator)
}{
	{"stopped node", []health.Action{health.StartNode}, func(t *testing.T, o *obedientOperator) {
		o.startCluster(3).Nodes[0].Kill()
		o.start(o.advised(health.StartNode, ""))
		o.expectEnd()
	}},
	{"start of a node whose directory is lost", nil, func(t *testing.T, o *obedientOperator) {
		first := o.startCluster(3).Nodes[0]
		o.lose(first)
		o.start(o.advised(health.StartNode, ""))
		o.expectData(first)
		o.expectEnd()
	}},
	{"lost node with a name", []health.Action{health.AddNode}, func(t *testing.T, o *obedientOperator) {
		c := harness.Start(t, 1, "--node-name", "a")
		c.Add("--node-name", "b")
		o.asked = c.Add("--node-name", "c")
		c.WaitVoters(3)
		do(t, o.asked, "SET", "kept", "1")
		o.lose(c.Nodes[0])
		o.start(o.advised(health.AddNode, "permanently lost"))
		o.expectData(c.Nodes[0])
		o.expectEnd()
	}},
	{"lost node without a name", nil, func(t *testing.T, o *obedientOperator) {
		second := o.startCluster(3).Nodes[1]
		o.lose(second)
		o.start(o.advised(health.AddNode, "permanently lost"))
		o.expectData(second)
		o.expectEnd()
	}},
	{"lost voter beside a learner", []health.Action{health.RemoveNode}, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(3, "--cluster-vote-timeout", "0")
		c.Add("--cluster-vote-timeout", "0")
		o.lose(c.Nodes[0])
		o.follow(health.RemoveNode, "can take its place")
		o.expectEnd()
	}},
	{"two voters in the second shard", nil, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(1)
		c.Add("--shard", "2")
		do(t, o.asked, "RAFT", "SERVER", "PROMOTE", memberID(t, c.Add("--shard", "2")))
		o.startElsewhere(o.advised(health.AddNode, "third node"))
		o.expectEnd()
	}},
	{"demoted third node", []health.Action{health.PromoteNode}, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(3)
		do(t, o.asked, "RAFT", "SERVER", "PROMOTE", memberID(t, c.Nodes[0]))
		do(t, o.asked, "RAFT", "SERVER", "PROMOTE", memberID(t, c.Nodes[2]))
		do(t, o.asked, "RAFT", "SERVER", "DEMOTE", memberID(t, c.Nodes[1]))
		o.follow(health.PromoteNode, "Promote")
		o.expectEnd()
	}},
	{"crowded zone", nil, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(1, "--availability-zone", "a")
		c.Add("--availability-zone", "b")
		c.Add("--availability-zone", "b")
		c.WaitVoters(3)
		remove := o.advised(health.RemoveNode, "Then remove")
		o.startElsewhere(o.advised(health.AddNode, "zone"), "ZONE=c")
		within(t, harness.WaitMax, "the new member", func() error {
			if !strings.Contains(do(t, o.asked, "INFO", "raft"), "raft_peers:3") {
				return errors.New("the node has not joined")
			}
			return nil
		})
		o.run(remove)
		o.expectEnd()
	}},
	{"lost files", []health.Action{health.RejoinNode}, func(t *testing.T, o *obedientOperator) {
		first := o.startCluster(3).Nodes[0]
		o.deleteLog(first)
		start := o.advised(health.StartNode, "Then start")
		o.follow(health.RejoinNode, "permanently lost")
		if err := errors.Join(first.WaitExit(), os.RemoveAll(first.Dir)); err != nil {
			t.Fatal(err)
		}
		o.start(start)
		o.expectData(first)
		o.expectEnd()
	}},
	{"lost files of the only node", []health.Action{health.Backup, health.Restore},
		func(t *testing.T, o *obedientOperator) {
			n := o.startCluster(1).Nodes[0]
			o.deleteLog(n)
			o.follow(health.Backup, "")
			o.follow(health.Restore, "")
			n.Kill()
			n.Dir = filepath.Join(o.dir, "NEW")
			n.Start()
			o.expectData(n)
			o.expectEnd()
		}},
	{"lost quorum", []health.Action{health.Recover, "acknowledge-loss"}, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(3)
		o.expectData(o.asked)
		o.lose(c.Nodes[0])
		o.lose(c.Nodes[1])
		recovery := o.advised(health.Recover, "")
		o.asked.Kill()
		o.run(recovery)
		o.asked.Start()
		o.follow("acknowledge-loss", "")
		o.expectEnd("node-down")
		o.expectData(o.asked)
	}},
	{"old member after a recovery", []health.Action{health.DeleteFiles}, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(3)
		o.expectData(c.Nodes[0])
		o.expectData(o.asked)
		o.asked.Kill()
		within(t, harness.WaitMax, "a write without the survivor", repliesWith(c.Nodes[0], "OK", "SET", "lost", "1"))
		within(t, harness.WaitMax, "the lost write", repliesWith(c.Nodes[0], "1", "GET", "lost"))
		c.Nodes[0].Kill()
		o.lose(c.Nodes[1])
		o.asked.Launch()
		recovery := o.advised(health.Recover, "")
		o.asked.Kill()
		o.run(recovery)
		o.asked.Start()
		o.follow("acknowledge-loss", "")
		c.Nodes[0].Launch()
		list, err := o.shell(o.advised(health.Inspect, "lost commands")).CombinedOutput()
		if err != nil || !strings.Contains(string(list), `"lost"`) || strings.Contains(string(list), `"kept"`) {
			t.Errorf("the list of lost commands must have only the key lost (%v):\n%s", err, list)
		}
		o.follow(health.DeleteFiles, "")
		c.Nodes[1].Launch()
		o.expectEnd()
		o.expectData(c.Nodes[0])
	}},
	{"lost quorum in memory", nil, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(3, "--appendonly", "no")
		o.expectData(o.asked)
		c.Nodes[0].Kill()
		c.Nodes[1].Kill()
		o.follow(health.Recover, "")
		o.follow("acknowledge-loss", "")
		o.expectEnd("node-down")
		o.expectData(o.asked)
	}},
	{"lost shard", []health.Action{health.AbandonShard}, func(t *testing.T, o *obedientOperator) {
		second := o.startCluster(1).Add("--shard", "2")
		o.lose(second)
		second.Launch()
		o.follow(health.AbandonShard, "")
		o.expectEnd("data-lost")
	}},
	{"stuck move", []health.Action{health.CancelMove}, func(t *testing.T, o *obedientOperator) {
		second := o.startCluster(1).Add("--shard", "2")
		// The second move shows that shard 2 has finalized the first, so that database 0 can move back.
		for _, db := range []string{"0", "3"} {
			o.move(db, "2")
			waitMoved(t, o.asked)
		}
		second.Kill()
		o.move("0", "1")
		o.follow(health.CancelMove, "")
		second.Start()
		o.expectEnd()
		o.expectData(o.asked)
	}},
	{"pause", []health.Action{health.Unpause}, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1)
		do(t, o.asked, "CLIENT", "PAUSE", "600000", "ALL")
		o.follow(health.Unpause, "")
		o.expectEnd()
	}},
	{"endless script", []health.Action{health.KillScript}, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1, "--busy-reply-threshold", "50")
		talkTo(t, o.asked.Addr()).send([]string{"EVAL", "while true do end", "0"})
		o.follow(health.KillScript, "")
		o.expectEnd()
	}},
	{"full memory", []health.Action{health.RaiseMaxmemory, health.Inspect}, func(t *testing.T, o *obedientOperator) {
		o.fillMemory()
		o.follow(health.Inspect, "largest keys")
		o.follow(health.RaiseMaxmemory, "")
		o.expectEnd()
	}},
	{"full cache", []health.Action{health.FixConfig}, func(t *testing.T, o *obedientOperator) {
		o.fillMemory()
		o.follow(health.FixConfig, "enable eviction")
		o.expectEnd()
	}},
	{"full database", []health.Action{health.FixConfig, health.Inspect}, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1, "--db0-maxmemory", "1mb noeviction")
		do(t, o.asked, "SETRANGE", "large", "2000000", "x")
		o.follow(health.Inspect, "largest keys")
		o.follow(health.FixConfig, "raise the limit of the database")
		o.expectEnd()
	}},
	{"failed RDB file", []health.Action{health.Snapshot}, func(t *testing.T, o *obedientOperator) {
		obstacle := filepath.Join(o.startCluster(1).Nodes[0].Dir, "dump.rdb")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		do(t, o.asked, "BGSAVE")
		retry := o.advised(health.Snapshot, "")
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		o.run(retry)
		o.expectEnd()
	}},
	{"many clients", nil, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1, "--maxclients", "50")
		for range 45 {
			talkTo(t, o.asked.Addr()).want("PING", "PONG")
		}
		o.follow(health.FixConfig, "Raise the limit")
		o.expectEnd()
	}},
	{"differing directive", nil, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1, "--maxmemory-policy", "allkeys-lru")
		do(t, o.asked, "CONFIG", "SET", "maxmemory-policy", "noeviction")
		o.follow(health.FixConfig, "If the configuration is right")
		says(t, o.asked, healthy)
	}},
	{"replica", []health.Action{health.EndReplication}, func(t *testing.T, o *obedientOperator) {
		o.replicate()
		o.follow(health.EndReplication, "complete the migration")
		o.expectEnd()
	}},
	{"lost source", nil, func(t *testing.T, o *obedientOperator) {
		o.replicate().Kill()
		o.follow(health.EndReplication, "received so far")
		o.expectEnd()
		o.expectData(o.asked)
	}},
	{"returning source", []health.Action{health.Resynchronize}, func(t *testing.T, o *obedientOperator) {
		source := o.replicate()
		source.Kill()
		restart := o.advised(health.Resynchronize, "")
		source.Start()
		o.run(restart)
		o.follow(health.EndReplication, "complete the migration")
		o.expectEnd()
	}},
	{"held feature level", []health.Action{"release-level"}, func(t *testing.T, o *obedientOperator) {
		o.startCluster(1, "--feature-level-max", fmt.Sprint(engine.Level-1))
		o.follow("release-level", "")
		o.expectEnd()
	}},
	{"time ahead", []health.Action{health.ResetTime}, func(t *testing.T, o *obedientOperator) {
		second := o.startCluster(1).Add("--shard", "2", "--enable-debug-command", "yes")
		o.move("0", "2")
		waitMoved(t, o.asked)
		do(t, second, "DEBUG", "CLOCK-OFFSET", tenYearsMs)
		do(t, second, "SET", "a", "b")
		do(t, second, "DEBUG", "CLOCK-OFFSET", "0")
		o.follow(health.ResetTime, "")
		o.expectEnd()
	}},
	{"single voter beside a larger site", []health.Action{"switch-site"}, func(t *testing.T, o *obedientOperator) {
		c := o.startCluster(1)
		for range 3 {
			o.asked = c.Add("--site", "west")
			o.expectData(o.asked)
		}
		o.follow("switch-site", "Move the votes to the site west")
		c.WaitVoters(3)
		o.expectData(o.asked)
		o.expectEnd()
	}},
}

// actionsNotRun gives, for each action without a case, the reason.
var actionsNotRun = map[health.Action]string{
	health.RestoreDirectory: "the steps have no command",
	health.Fence:            "the step has no command",
	"add-memory":            "the step has no command",
	health.CheckNetwork:     "the commands only show a fault of the machine",
	health.CheckProcess:     "the commands only show a fault of the machine",
	health.CheckDisk:        "the commands only show a fault of the machine",
	health.FreeDisk:         "the commands only show a fault of the machine",
	health.FixClock:         "the commands only show a fault of the machine",
	health.FixCertificate:   "the commands only show a certificate",
	health.Wait:             "the commands only show the progress",
	health.UpgradeNode:      "the commands are those of a lost directory, and need a new program at the old path",
	health.RefillNode:       "a test cannot make the data of a real node diverge",
	"demote-node":           "a cluster passes the vote to a learner in a free zone by itself",
	"partition":             "the problem needs a recovery from a node that has missed the partitioning",
	"delete-stream":         "the problem needs a stream that is created at the start of a partitioning",
}

func TestAdvisedCommandsEndTheProblem(t *testing.T) {
	tier.Slow(t)
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("redis-cli is not installed")
	}
	t.Parallel()
	for _, c := range adviceCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			o := &obedientOperator{t: t, dir: t.TempDir()}
			c.run(t, o)
			for _, action := range c.actions {
				if !slices.Contains(o.followed, action) {
					t.Errorf("the case has not followed the action %s", action)
				}
			}
		})
	}
}

// A new action of the status needs a case, or a reason why no test can run its command.
func TestEachAdvisedActionHasACase(t *testing.T) {
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(root, "resp", "health", "finding.go"))
	if err != nil {
		t.Fatal(err)
	}
	var followed []health.Action
	for _, c := range adviceCases {
		followed = append(followed, c.actions...)
	}
	declared := regexp.MustCompile(`Action = "(.*?)"`).FindAllSubmatch(source, -1)
	for _, match := range declared {
		if action := health.Action(match[1]); slices.Contains(followed, action) == (actionsNotRun[action] != "") {
			t.Errorf("the action %s must be either in adviceCases or in actionsNotRun", action)
		}
	}
	if len(declared) < len(followed) {
		t.Errorf("only %d actions were found in the source", len(declared))
	}
}
