package acceptance

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// These tests start nodes in the ways in which scripts and test fixtures start redis-server.

// changeCommand makes every later start of the node pass its exec.Cmd to change first.
func changeCommand(n *harness.Node, change func(*exec.Cmd)) {
	start := n.Starter
	n.Starter = func(cmd *exec.Cmd) error {
		change(cmd)
		return start(cmd)
	}
}

// dialOnceOpen retries a connection until the server listens.
func dialOnceOpen(t *testing.T, network, addr string) (conn net.Conn) {
	t.Helper()
	harness.Within(t, harness.WaitMax, "an open port", func() (err error) {
		conn, err = net.Dial(network, addr)
		return err
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

// firstReplyLine sends an inline request as soon as a server listens, and returns the first line of the reply.
func firstReplyLine(t *testing.T, network, addr, request string) string {
	t.Helper()
	conn := dialOnceOpen(t, network, addr)
	defer conn.Close()

	errDeadline := conn.SetDeadline(time.Now().Add(harness.WaitMax))
	_, errWrite := fmt.Fprint(conn, request, "\r\n")
	line, errRead := bufio.NewReader(conn).ReadString('\n')
	if err := errors.Join(errDeadline, errWrite, errRead); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// awaitFileText waits until a file contains a text.
func awaitFileText(t *testing.T, path, want string) {
	t.Helper()
	harness.Within(t, harness.WaitMax, want, func() error {
		text, err := os.ReadFile(path)
		if err == nil && !strings.Contains(string(text), want) {
			err = fmt.Errorf("%s has %q", path, text)
		}
		return err
	})
}

// shortSocketPath returns a path that fits the limit of Unix sockets, which a path below t.TempDir may exceed.
func shortSocketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "socket")
}

// servesFirstClient starts a node, and checks the reply to a request that is sent as soon as the port is open. A
// starting node delays requests for at most hold, so -LOADING is accepted only if a busy machine has needed longer than
// that.
func servesFirstClient(t *testing.T, n *harness.Node, hold time.Duration, request string) {
	t.Helper()
	began := time.Now()
	n.Launch()
	got := firstReplyLine(t, "tcp", n.Addr(), request)

	isLate := strings.HasPrefix(got, "-LOADING") && time.Since(began) >= hold
	if got != "+OK" && !isLate {
		t.Errorf("%s after %v: got %q", request, time.Since(began), got)
	}
}

func TestSingleNodeServesAsSoonAsItsPortIsOpen(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single", "--debug-sync-delay", "20000")
	for range 2 {
		servesFirstClient(t, n, time.Second, "SET k 1")
		n.Kill()
	}
}

// A new node that is not restricted to loopback IP addresses waits one second for an existing cluster to contact it.
// The node must delay its first client during that wait, instead of replying -LOADING.
func TestFirstClientIsServedAfterWaitForExistingCluster(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := harness.NewNode(t, "single", "--bind", "localhost", "--cluster-announce-ip", "127.0.0.1", "--appendonly", "no")
	servesFirstClient(t, n, 2*time.Second, "SET k 1")
}

func TestSlowStartRepliesLoadingAndForgetsClientsThatHaveLeft(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	socket := shortSocketPath(t)
	stall := t.TempDir()
	n := harness.NewNode(t, "slow", "--stall-fsync-file", stall, "--unixsocket", socket)
	n.Launch()
	dialOnceOpen(t, "unix", socket).Close()
	dialOnceOpen(t, "tcp", n.Addr()).Close()

	if got := firstReplyLine(t, "tcp", n.Addr(), "GET k"); !strings.HasPrefix(got, "-LOADING") {
		t.Errorf("got %q, want -LOADING", got)
	}

	if err := os.Remove(stall); err != nil {
		t.Fatal(err)
	}
	n.WaitReady()
	n.WaitFor("a single client", func() error {
		if info := harness.Do(t, n, "INFO", "clients"); !strings.Contains(info, "connected_clients:1\r") {
			return errors.New(info)
		}
		return nil
	})
}

func TestNodesWithOnlyUnixSocketsShareAMachine(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"cache", "queue"} {
		socket := shortSocketPath(t)
		n := harness.NewNode(t, name, "--port", "0", "--cluster-port", "0", "--unixsocket", socket)
		n.Launch()

		awaitFileText(t, n.LogFile, "address="+socket+" peers=none")
		if got := firstReplyLine(t, "unix", socket, "SET k 1"); got != "+OK" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestFirstMemberWithOnlyAUnixSocketStaysInItsCluster(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	if err := process.Reserve(10000); err != nil {
		t.Skip("the default cluster-port of port 0 is in use: ", err)
	}
	first := harness.Start(t, 3).Nodes[0]
	first.Kill()

	socket := shortSocketPath(t)
	first.Join = ""
	first.Args = append(first.Args, "--port", "0", "--cluster-port", "0", "--unixsocket", socket,
		"--close-clients-when-unavailable", "no")
	first.Launch()
	first.WaitFor("a linearizable read", func() error {
		if got := firstReplyLine(t, "unix", socket, "EXISTS k"); got != ":0" {
			return errors.New(got)
		}
		return nil
	})
}

// daemonNode is a node that runs in the background. The harness provides only its ports and paths.
type daemonNode struct {
	*harness.Node
	t       *testing.T
	pidFile string
}

func newDaemonNode(t *testing.T) *daemonNode {
	d := &daemonNode{Node: harness.NewNode(t, "daemon"), t: t, pidFile: filepath.Join(t.TempDir(), "pid")}
	t.Cleanup(d.quit)
	return d
}

// run runs the start command with the node's ports and paths after args, and returns its output.
func (d *daemonNode) run(wantCode int, input string, args ...string) string {
	d.t.Helper()
	cmd := child.Command(d.Exe, append(args, "--port", strconv.Itoa(d.Port), "--cluster-port", strconv.Itoa(d.Bus),
		"--dir", d.Dir, "--pidfile", d.pidFile, "--logfile", d.LogFile)...)
	cmd.Stdin = strings.NewReader(input)
	// The daemon must close its inherited output, or CombinedOutput fails after this delay.
	cmd.WaitDelay = harness.WaitMax

	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantCode || errors.Is(err, exec.ErrWaitDelay) {
		d.t.Fatalf("%q: %v, want exit code %d\n%s", args, err, wantCode, out)
	}
	return string(out)
}

func (d *daemonNode) pid() (int, error) {
	text, err := os.ReadFile(d.pidFile)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// quit stops the node through its pidfile, if the node is running.
func (d *daemonNode) quit() {
	pid, err := d.pid()
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGTERM)
	}
	if err != nil {
		d.t.Fatal(err)
	}

	defer func() {
		if _, err := d.pid(); err == nil { // Kill a daemon whose shutdown hangs, because no parent process would do so.
			d.t.Log("killing the daemon:", syscall.Kill(pid, syscall.SIGKILL))
		}
	}()
	harness.Within(d.t, harness.WaitMax, "the end of the daemon", func() error {
		if _, err := d.pid(); err == nil {
			return errors.New("the pidfile exists")
		}
		return nil
	})
}

func TestDaemonHasItsOwnSessionAndThePasswordFromStandardInput(t *testing.T) {
	t.Parallel()
	d := newDaemonNode(t)
	d.run(0, "daemonize yes\nrequirepass sesame\n", "-")

	pid, err := d.pid()
	if err != nil {
		t.Fatal(err)
	}
	if session, err := unix.Getsid(pid); session != pid {
		t.Errorf("process %d is in session %d (%v)", pid, session, err)
	}

	awaitFileText(t, d.LogFile, "Ready to accept")
	awaitFileText(t, d.LogFile, "an RDB file is written at save points")
	if got := firstReplyLine(t, "tcp", d.Addr(), "GET k"); !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("got %q, want -NOAUTH", got)
	}
}

func TestDaemonReportsAPortOrDirectoryInUse(t *testing.T) {
	t.Parallel()
	running := harness.Start(t, 1).Nodes[0]
	samePort := newDaemonNode(t)
	samePort.Port = running.Port
	sameDir := newDaemonNode(t)
	sameDir.Dir = running.Dir

	for want, d := range map[string]*daemonNode{
		"address already in use. Redis or another node may be running: stop": samePort,
		"a directory of its own with --dir":                                  sameDir,
	} {
		if out := d.run(1, "", "--daemonize", "yes"); !strings.Contains(out, want) {
			t.Errorf("the output %q lacks %q", out, want)
		}
	}
}

func TestDaemonDetachesWhileItWaitsForOtherNodes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	later := harness.NewNode(t, "later")
	d := newDaemonNode(t)
	d.run(0, "", "--daemonize", "yes", "--join", later.Addr())

	later.Start()
	awaitFileText(t, d.LogFile, "Ready to accept")
}

func TestUnchangedRedisConfOfDebianStartsANode(t *testing.T) {
	t.Parallel()
	const path = "/etc/redis/redis.conf"
	if _, err := os.ReadFile(path); err != nil {
		t.Skip("the test needs the file of Debian's package redis-server: ", err)
	}
	changed, err := child.Command("dpkg", "--verify", "redis-server").Output()
	if err != nil || strings.Contains(string(changed), path) {
		t.Skipf("dpkg does not confirm that the file is unchanged: %q (%v)", changed, err)
	}

	d := newDaemonNode(t)
	d.run(0, "", path)
	awaitFileText(t, d.LogFile, "Ready to accept")
	if got := firstReplyLine(t, "tcp", d.Addr(), "SET k 1"); got != "+OK" {
		t.Errorf("got %q", got)
	}

	d.quit()
	awaitFileText(t, filepath.Join(d.Dir, "dump.rdb"), "REDIS")
}

func TestNameOfTheProgramSelectsTheConventionsOfRedis(t *testing.T) {
	t.Parallel()
	for name, isRedis := range map[string]bool{"redis-server": true, "valkey-server": true, "foxtail": false} {
		n := harness.NewNode(t, name, "--appendonly", "no")
		n.Exe = filepath.Join(t.TempDir(), name)
		if err := os.Symlink(harness.Binary(t), n.Exe); err != nil {
			t.Fatal(err)
		}

		version := `^foxtail [\d.]+\n$`
		mode := `mode="in memory"`
		discardOther := func(cmd *exec.Cmd) { cmd.Stdout = nil }
		if isRedis {
			version = `^Redis server v=8\.\d+\.\d+ .*foxtail`
			// Redis has save points by default, so the node is durable when it runs under the name of Redis.
			mode = `mode="durable`
			discardOther = func(cmd *exec.Cmd) { cmd.Stderr = nil }
		}

		if out, err := child.Command(n.Exe, "--version").Output(); err != nil || !regexp.MustCompile(version).Match(out) {
			t.Errorf("%s --version: got %q (%v), want %s", name, out, err, version)
		}

		changeCommand(n, discardOther)
		n.Launch()
		awaitFileText(t, n.LogFile, mode)

		second := n.Command()
		child.Tie(second)
		if out, err := second.Output(); err == nil || strings.Contains(string(out), "already in use") != isRedis {
			t.Errorf("a second %s: %v, with the standard output %q", name, err, out)
		}
	}
}

func TestOnlyTheFirstStartLogsAnEmptyCluster(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single")
	for range 2 {
		n.Start()
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(n.Log(), `new, empty cluster" dir=`+n.Dir); got != 1 {
			t.Errorf("the log reports a new cluster %d times, want 1", got)
		}
	}
}

func TestIgnoredRedisImageVariablesWarnOnlyWithoutPassword(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := harness.NewNode(t, "single")
	changeCommand(n, func(cmd *exec.Cmd) {
		cmd.Env = append(os.Environ(), "REDIS_PASSWORD=sesame", "VALKEY_PASSWORD=", "REDIS_ARGS=--requirepass sesame")
	})
	const warning = `ignored="REDIS_PASSWORD REDIS_ARGS"`
	n.Start()
	awaitFileText(t, n.LogFile, warning)

	harness.Do(t, n, "ACL", "SETUSER", "default", ">other")
	n.Kill()
	n.Launch()
	n.WaitFor("a login", func() error {
		_, err := harness.Ask(n.Addr(), "AUTH", "other")
		return err
	})
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	if log := n.Log(); strings.Count(log, warning) != 1 || strings.Contains(log, "sesame") {
		t.Error("want one warning, without the values of the variables")
	}
}
