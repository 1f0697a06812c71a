package remedies

import (
	"errors"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// seemsReachable are the flags of a node that counts as reachable from other machines. The further address is optional,
// and belongs to the loopback interface, so the node accepts only local connections.
var seemsReachable = []string{
	"--bind", "127.0.0.1", "-fe80::1%lo", "--cluster-announce-ip", "127.0.0.1", "--protected-mode", "no",
}

const lineOfApp = "user app on >secret ~* +get\n"

var _ = register(remedyCase{
	kind: "no-password", name: "default user", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		n := s.startCluster(1, seemsReachable...).Nodes[0]
		s.Run(s.step(health.FixConfig, ""), "PASSWORD=new $ecret")
		if _, err := harness.Ask(n.Addr(), "GET", "k"); err == nil {
			t.Error("the node still needs no password")
		}
		s.logInWithPassword("new $ecret")
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-password", name: "other user", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		n := s.startCluster(1, seemsReachable...).Nodes[0]
		do(t, n, "ACL", "SETUSER", "app", "on", "nopass", "+@all", "~*")
		do(t, n, "CONFIG", "SET", "requirepass", "secret")
		s.logInWithPassword("secret")
		s.Run(s.step(health.FixConfig, "ACL_USER"), "ACL_USER=app", "PASSWORD=new $ecret")
		s.expectEnd()
		do(t, n, "AUTH", "app", "new $ecret")
	},
}, remedyCase{
	kind: "requirepass-differs", name: "outdated file", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		n, file := nodeWithFile(t, "requirepass old\n")
		s.logInWithPassword("old")
		s.startPrepared(n)
		mustPrepare(t, s.replies(n, "OK", "CONFIG", "SET", "requirepass", "new")())
		s.logInWithPassword("new")
		s.Perform(s.step(health.FixConfig, ""), func() { saveText(t, file, "requirepass new\n") })
		s.expectEnd()
	},
}, remedyCase{
	kind: "user-differs", name: "right lines", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		n, _ := nodeWithFile(t, lineOfApp)
		s.changeUserApp(n)
		s.Perform(s.step(health.FixConfig, "If the lines"), func() {
			do(t, n, "ACL", "SETUSER", "app", "reset", "on", ">secret", "~*", "+get")
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "user-differs", name: "right cluster", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		n, file := nodeWithFile(t, lineOfApp)
		s.changeUserApp(n)
		s.copyListedUserApp(file)
		s.expectEnd()
	},
}, remedyCase{
	kind: "aclfile-differs", name: "right file", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		file := saveText(t, filepath.Join(t.TempDir(), "users.acl"), lineOfApp)
		s.changeUserApp(harness.NewNode(t, "node", "--aclfile", file))
		s.follow(health.FixConfig, "If the file")
		s.expectEnd()
	},
}, remedyCase{
	kind: "aclfile-differs", name: "right cluster", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		file := saveText(t, filepath.Join(t.TempDir(), "users.acl"), lineOfApp)
		s.changeUserApp(harness.NewNode(t, "node", "--aclfile", file))
		s.copyListedUserApp(file)
		s.expectEnd()
	},
})

// logInWithPassword makes the operator and the case's requests use a password of the default user.
func (s *scene) logInWithPassword(password string) {
	s.Env = []string{"REDISCLI_AUTH=" + password}
	s.ask = func(addr string, args ...string) (v client.Value, err error) {
		conn, err := harness.Dial(addr)
		if err != nil {
			return v, err
		}
		defer conn.Close()
		for _, request := range [][]string{{"AUTH", password}, args} {
			if v, err = conn.Do(request...); err != nil {
				return v, err
			}
			if v.IsError() {
				return v, errors.New(v.Str)
			}
		}
		return v, nil
	}
}

// changeUserApp starts a node whose files have lineOfApp, and gives that user a further permission.
func (s *scene) changeUserApp(n *harness.Node) {
	s.startPrepared(n)
	do(s.t, n, "ACL", "SETUSER", "app", "+set")
}

// copyListedUserApp follows the advice to copy the cluster's line of the user app into a file.
func (s *scene) copyListedUserApp(file string) {
	listed := s.follow(health.FixConfig, "If the cluster is right")
	line := regexp.MustCompile(`(?m)^user app .*\+set.*\n`).FindString(listed)
	if line == "" {
		s.t.Fatalf("the command does not list the user:\n%s", listed)
	}
	saveText(s.t, file, line)
}
