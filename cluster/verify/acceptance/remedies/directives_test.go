package remedies

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "directive-differs", name: "right configuration", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1, "--maxmemory-policy", "allkeys-lru")
		do(t, s.Asked, "CONFIG", "SET", "maxmemory-policy", "noeviction")
		s.follow(health.FixConfig, "If the configuration is right")
		s.expectEnd()
	},
}, remedyCase{
	// The limit of the file would evict all data, so no step applies that limit.
	kind: "directive-differs", name: "right cluster", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		const policy = "maxmemory-policy allkeys-lru\n"
		n, file := nodeWithFile(t, policy+"maxmemory 4mb\n")
		s.startPrepared(n)
		do(t, n, "CONFIG", "SET", "maxmemory", "40mb")
		do(t, n, "SETRANGE", "large", "9000000", "x")
		s.expectSteps(1)
		step := s.step(health.FixConfig, "If the cluster is right")
		s.Perform(step, func() {
			saveText(t, file, policy+fmt.Sprintln("maxmemory", numberAfter(t, "set maxmemory to ", step.Text)))
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "directive-differs", name: "unused masterauth", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		s.startCluster(1)
		do(t, s.Asked, "CONFIG", "SET", "masterauth", "secret")
		s.follow(health.FixConfig, "clear the password")
		s.expectEnd()
	},
}, remedyCase{
	kind: "directive-differs", name: "right masterauth in the file", actions: []health.Action{health.FixConfig},
	beside: []string{"replica"},
	run: func(t *testing.T, s *scene) {
		s.migrateWithTwoPasswords()
		s.Run(s.step(health.FixConfig, "If the configuration is right"), "PASSWORD=of the file")
		s.completeMigrationWithoutDifference()
	},
}, remedyCase{
	kind: "directive-differs", name: "right masterauth in the cluster", actions: []health.Action{health.FixConfig},
	beside: []string{"replica"},
	run: func(t *testing.T, s *scene) {
		file := s.migrateWithTwoPasswords()
		s.Perform(s.step(health.FixConfig, "the current password"), func() { saveText(t, file, "masterauth stored\n") })
		s.completeMigrationWithoutDifference()
	},
}, remedyCase{
	kind: "directive-differs", name: "rule before its level", beside: []string{"level-held"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1, "--feature-level-max", fmt.Sprint(engine.DBLimitsLevel-1))
		restartGracefully(t, c.Add(), "--db1-maxmemory", "4mb noeviction")
		s.expectSteps(0)
		do(t, s.Asked, "CONFIG", "SET", "feature-level-max", "0")
		s.expectEnd()
	},
}, remedyCase{
	kind: "two-logs", name: "right default directory", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		other := harness.Start(t, 1).Nodes[0]
		mustPrepare(t, other.Stop())
		n, file := nodeOfService(t)
		s.startPrepared(n)
		saveText(t, file, "dir "+other.Dir+"\n")
		restartGracefully(t, n)

		s.Perform(s.step(health.FixConfig, ""), func() {
			saveText(t, file, "")
			restartGracefully(t, n)
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "two-logs", name: "right configured directory", actions: []health.Action{health.RestoreDirectory},
	run: func(t *testing.T, s *scene) {
		n, file := nodeOfService(t)
		configured := filepath.Join(filepath.Dir(n.Dir), "configured")
		standard := n.Dir
		n.Dir = configured
		s.startPrepared(n)
		n.Dir = standard
		restartGracefully(t, n)
		saveText(t, file, "dir "+configured+"\n")
		restartGracefully(t, n)

		s.Perform(s.step(health.RestoreDirectory, configured), func() {
			mustPrepare(t, n.Stop(), os.Rename(standard, standard+".aside"), os.Mkdir(standard, 0o700))
			n.Start()
		})
		s.expectEnd()
	},
})

// migrateWithTwoPasswords starts a migration whose source accepts the masterauth of the node's file, and also the
// different one that the cluster stores. It returns the path of the file.
func (s *scene) migrateWithTwoPasswords() (file string) {
	t := s.t
	source := s.startCluster(1).Nodes[0]
	do(t, source, "ACL", "SETUSER", "default", "resetpass", ">stored", ">of the file")
	n, file := nodeWithFile(t, `masterauth "of the file"`+"\n")
	n.Start()
	n.WaitReady()
	s.Asked = n
	do(t, n, "CONFIG", "SET", "masterauth", "stored")
	do(t, n, "REPLICAOF", "127.0.0.1", fmt.Sprint(source.Port))
	s.expectData(n)
	return file
}

// completeMigrationWithoutDifference waits for the end of the finding before the cutover, because a cutover clears the
// stored password, and would thus end the finding too.
func (s *scene) completeMigrationWithoutDifference() {
	s.Await("equal passwords", func(r *obedient.Report) error { return hasOnly(r, []string{"replica", "disk-slow"}) })
	do(s.t, s.Asked, "REPLICAOF", "NO", "ONE")
	s.expectEnd()
}

// nodeOfService prepares a node with an empty configuration file. As in the systemd unit, the flag --dir is only the
// default of the deployment.
func nodeOfService(t *testing.T) (n *harness.Node, file string) {
	n, file = nodeWithFile(t, "")
	adaptCommand(n, func(cmd *exec.Cmd) { cmd.Env = append(cmd.Environ(), "STATE_DIRECTORY="+n.Dir) })
	return n, file
}
