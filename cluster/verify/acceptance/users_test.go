package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// askAs runs commands on a new connection, after a login such as "default secret", and returns the last reply.
func askAs(n *harness.Node, login string, lines ...string) (reply string, err error) {
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for _, line := range append([]string{"AUTH " + login}, lines...) {
		v, err := conn.Do(strings.Fields(line)...)
		if err != nil || v.IsError() {
			return v.Str, fmt.Errorf("%s at %s: %s: %v", line, n.Name, v.Str, err)
		}
		reply = v.Str
	}
	return reply, nil
}

// awaitLogin waits until the node accepts the login and runs the commands in lines successfully.
func awaitLogin(n *harness.Node, login string, lines ...string) {
	n.WaitFor("a login as "+login, func() error {
		_, err := askAs(n, login, append([]string{"EXISTS k"}, lines...)...)
		return err
	})
}

// wantWrongPassword fails the test unless the node rejects a login with WRONGPASS. MASTERDOWN is not a verdict on the
// password, so the login is repeated, as a client would do. A node gives that reply while stalled disks hold up its
// reads, and versions up to 0.7.1 also give it for a short time after a slow fsync.
func wantWrongPassword(t *testing.T, n *harness.Node, login string) {
	t.Helper()
	n.WaitFor("a verdict on the login as "+login, func() error {
		reply, err := askAs(n, login)
		if strings.HasPrefix(reply, "MASTERDOWN") {
			return err
		}
		if !strings.HasPrefix(reply, "WRONGPASS") {
			t.Errorf("AUTH %s at %s: got %q, %v, want WRONGPASS", login, n.Name, reply, err)
		}
		return nil
	})
}

// restartWith kills a node, and launches it with other arguments.
func restartWith(n *harness.Node, args ...string) {
	n.Kill()
	n.Args = args
	n.Launch()
}

func TestSingleNodeFollowsItsRequirepass(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "node", "--requirepass", "one")
	n.Launch()
	awaitLogin(n, "default one")
	restartWith(n, "--requirepass", "two")
	awaitLogin(n, "default two")
	wantWrongPassword(t, n, "default one")
	restartWith(n)
	n.WaitReady() // The node must now accept clients without a password.
}

// A cluster must bootstrap although the user default is disabled. foxtail recover --reset-default-user must then
// restore that user without the need for any password.
func TestClusterFormsWithDefaultUserDisabled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "users.acl")
	const users = "user default off\nuser admin on >a ~* +@all\nuser node on >n +foxtail|found +foxtail|join\n"
	if err := os.WriteFile(path, []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	c := alike(t, 3, "--aclfile", path, "--join-user", "node", "--join-password", "n")
	for _, n := range c.Nodes {
		n.Launch()
	}
	for _, n := range c.Nodes {
		awaitLogin(n, "admin a", "SET k 1")
		talkTo(t, n.Addr()).want("GET k", "NOAUTH")
	}

	n, args := c.Nodes[1], c.Nodes[1].Args
	reset := func(flags ...string) error {
		return child.Command(n.Exe, append([]string{"recover", n.Dir, "--reset-default-user"}, flags...)...).Run()
	}
	if reset("--yes") == nil {
		t.Error("the reset is accepted for a running node")
	}
	n.Kill()
	if reset() == nil {
		t.Error("the reset is accepted without confirmation")
	}
	if err := reset("--yes"); err != nil {
		t.Fatal(err)
	}
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), "the node has no requirepass") {
		t.Fatalf("without requirepass, the node ended with %v, and must say why", err)
	}
	n.Args = append(args, "--requirepass", "rescue")
	n.Launch()
	awaitLogin(n, "default rescue")
	awaitLogin(c.Nodes[0], "default rescue", "ACL SETUSER admin resetpass >b")
	awaitLogin(c.Nodes[0], "admin b", "ACL SETUSER default off")

	restartWith(n, n.Args...) // This restart must not reset the user default again.
	awaitLogin(n, "admin b", "SET k 2", "SET k 3")
	wantWrongPassword(t, n, "default rescue")
}

func TestRestoredClusterTakesItsOwnRequirepass(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n, backup := harness.NewNode(t, "original", "--requirepass", "one"), filepath.Join(t.TempDir(), "backup")
	n.Launch()
	awaitLogin(n, "default one", "ACL SETUSER app on >p ~* +@all")
	cmd := child.Command(n.Exe, "backup", "--from", n.Addr(), backup)
	cmd.Env = append(cmd.Environ(), "REDISCLI_AUTH=one")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("foxtail backup: %v: %s", err, out)
	}
	for want, args := range map[string][]string{"one": nil, "two": {"--requirepass", "two"}} {
		restored := harness.NewNode(t, "restored with "+want, args...)
		out, err := child.Command(n.Exe, "restore", backup, "--dir", restored.Dir).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "has the users and passwords of the backup") {
			t.Fatalf("foxtail restore must say which users the cluster has: %v: %s", err, out)
		}
		restored.Launch()
		awaitLogin(restored, "app p")
		awaitLogin(restored, "default "+want)
		wantWrongPassword(t, restored, "default "+map[string]string{"one": "two", "two": "one"}[want])
	}
}

// Version 0.5 keeps requirepass outside the log. The test changes only other users, so an upgrade from that version has
// to move the password into the log. During a rolling upgrade, the sessions at the other nodes must keep working.
func TestUpgradeKeepsUsersAndSessions(t *testing.T) {
	tier.Slow(t)
	for _, before := range releases {
		if before.level >= 5 {
			t.Run("from "+before.version(), func(t *testing.T) { upgradeWithSessions(t, before) })
		}
	}
}

func upgradeWithSessions(t *testing.T, before release) {
	older := build(t, before.commit)
	c := alike(t, 3, "--requirepass", "secret")
	for _, n := range c.Nodes {
		n.Exe = older
		n.Launch()
	}
	awaitLogin(c.Nodes[0], "default secret", "ACL SETUSER admin on >a ~* +@all",
		"ACL SETUSER app on >p >q ~app:* ~k +@read +@write +@scripting db=0", "ACL SETUSER gone on >g +@all off")
	users := []string{"default secret", "admin a", "app p", "app q"}
	sessions := map[*harness.Node][]talk{}
	logIn := func(n *harness.Node) {
		sessions[n] = nil
		for _, login := range users {
			awaitLogin(n, login)
			session := talkTo(t, n.Addr())
			session.want("AUTH "+login, "OK")
			sessions[n] = append(sessions[n], session)
		}
	}
	check := func() {
		t.Helper()
		for _, n := range c.Nodes {
			awaitLogin(n, "admin a", "SET k 1") // Retry, because the leader may just have changed.
			for _, session := range sessions[n] {
				session.want("SET app:k v", "OK")
				session.want("GET app:k", "v")
			}
			app := sessions[n][len(users)-1]
			app.want("SET other v", "NOPERM")
			app.want("EVAL return(redis.call('get','app:k')) 0", "v")
			wantWrongPassword(t, n, "default other")
			wantWrongPassword(t, n, "gone g")
			talkTo(t, n.Addr()).want("GET k", "NOAUTH")
		}
	}
	for _, n := range c.Nodes {
		logIn(n)
	}
	upgrade := func(nodes ...*harness.Node) {
		check()
		stopTogether(t, nodes...)
		for _, n := range nodes {
			n.Exe = harness.Binary(t)
			n.Launch()
		}
		for _, n := range nodes {
			logIn(n)
		}
	}
	if before.canRunBesideCurrent() {
		for _, n := range c.Nodes {
			upgrade(n)
		}
	} else {
		upgrade(c.Nodes...)
	}
	first := c.Nodes[0]
	first.WaitFor("the password in the log", func() error {
		cmd := child.Command(first.Exe, "log", "--from", first.Addr())
		cmd.Env = append(cmd.Environ(), "REDISCLI_AUTH=secret")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), `"requirepass"`) {
			return fmt.Errorf("foxtail log: %v: %s", err, out)
		}
		return nil
	})
	check()
	restartWith(first)
	logIn(first)
	check()
}
