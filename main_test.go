// These are the tests of the whole program. docs/contributing.md describes the tiers of tests, and the longer runs.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
	"github.com/laurocaetano/foxtail/resp/client"
)

// isSoak reports whether the slow tier runs at sizes for which CI has no time.
func isSoak() bool { return os.Getenv("TEST_LONG") == "soak" }

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// These directories have the session scripts: those that test the engine, and those that need a persistent connection.
const engineScripts, connectionScripts = "engine/testdata", "resp/testdata"

func sessions(t *testing.T, dirs ...string) []*transcript.File {
	t.Helper()
	var files []*transcript.File
	for _, dir := range dirs {
		paths, err := filepath.Glob(dir + "/*.txt")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range paths {
			text, err := os.ReadFile(p)
			if err != nil {
				t.Fatal(err)
			}
			f, err := transcript.Parse(p, text)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
	}
	if len(files) == 0 {
		t.Fatal("no session scripts")
	}
	return files
}

// which selects the scripts that runSessions runs.
type which bool

const (
	every which = true
	quick which = false // Except in a soak run, skip the scripts that sleep. Other tests run them.
)

// runSessions runs the session scripts, and flushes the server before each one. If between is not nil, it returns the
// function that is called between the steps of a script.
func runSessions(t *testing.T, s transcript.Server, run which, between func(*transcript.Remote) func() error) {
	t.Helper()
	dirs := []string{engineScripts, connectionScripts}
	if between != nil { // Skip the scripts that need a persistent connection, because between may close connections.
		dirs = dirs[:1]
	}
	runFiles(t, sessions(t, dirs...), s, run, between)
}

// runFiles is like runSessions, but runs only the given scripts.
func runFiles(t *testing.T, files []*transcript.File, s transcript.Server, run which,
	between func(*transcript.Remote) func() error) {
	t.Helper()
	for _, f := range files {
		waits := slices.ContainsFunc(f.Steps, func(step transcript.Step) bool { return step.Sleep >= 300*time.Millisecond })
		if waits && run == quick && !isSoak() {
			continue
		}
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewRemote(s)
			defer b.Close()
			if v, _, err := b.Do("", [][]byte{[]byte("FLUSHALL")}); err != nil || v.String() != "OK\n" {
				t.Fatalf("FLUSHALL: %v, %v", v, err)
			}
			opt := transcript.Options{RESP3: s.Proto == 3}
			if between != nil {
				opt.Between = between(b)
			}
			rep, err := f.Run(b, opt)
			for _, m := range rep.Mismatches {
				t.Error(m)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// server adapts a running cluster for session scripts. pick chooses the node for each named connection.
func server(c *harness.Cluster, proto int, pick func(conn string) *harness.Node) transcript.Server {
	restart := func(n *harness.Node) error {
		n.Kill()
		n.Start()
		c.WaitReady()
		return nil
	}
	return transcript.Server{
		Proto: proto,
		Dial: func(conn string) (transcript.Stream, error) {
			return harness.Dial(pick(conn).Addr())
		},
		Restart: func() error { return restart(pick("")) },
		Snapshot: func() error {
			_, err := harness.Ask(pick("").Addr(), "RAFT", "SNAPSHOT", "NOW")
			return err
		},
		Kill: func(string) error { return restart(c.Leader()) },
	}
}

func TestSessionsOnOneNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	node := func(string) *harness.Node { return c.Nodes[0] }
	t.Run("RESP3", func(t *testing.T) { runSessions(t, server(c, 3, node), quick, nil) })
	// In the default tier, TestSessionScriptsSurviveKillAndRestart covers RESP2 and snapshots.
	if !testmain.IsLong() {
		return
	}
	t.Run("RESP2", func(t *testing.T) { runSessions(t, server(c, 2, node), every, nil) })
	t.Run("snapshots", func(t *testing.T) {
		s := server(c, 2, node)
		runSessions(t, s, quick, func(*transcript.Remote) func() error { return eachOf(20, s.Snapshot) })
	})
}

// eachOf returns a function that calls f on every n-th call.
func eachOf(n int, f func() error) func() error {
	calls := 0
	return func() error {
		calls++
		if calls%n != 0 {
			return nil
		}
		return f()
	}
}

// The node is killed with SIGKILL in the middle of the scripts, and takes a snapshot before every second kill. Every
// acknowledged write must survive, including its expiry time and its version for WATCH.
func TestSessionScriptsSurviveKillAndRestart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	s := server(c, 2, func(string) *harness.Node { return c.Nodes[0] })
	often, run := 160, quick
	if testmain.IsLong() {
		often, run = 40, every
	}
	if isSoak() {
		often = 5
	}
	runSessions(t, s, run, func(b *transcript.Remote) func() error {
		kills := 0
		return eachOf(often, func() error {
			kills++
			if kills%2 == 0 {
				if err := s.Snapshot(); err != nil {
					return err
				}
			}
			if err := s.Restart(); err != nil {
				return err
			}
			return b.Reconnect()
		})
	})
}

// The named connections of a script go to different nodes, and the unnamed one goes to a follower. All must see the
// same data. The scripts are spread over several clusters, because they spend most of their time waiting for keys to
// expire.
func TestSessionsOnThreeNodes(t *testing.T) {
	t.Parallel()
	const clusters = 3
	all := sessions(t, engineScripts, connectionScripts)
	for files := range slices.Chunk(all, (len(all)+clusters-1)/clusters) {
		t.Run("from "+filepath.Base(files[0].Name), func(t *testing.T) {
			if isFirstCluster := files[0] == all[0]; !isFirstCluster {
				tier.Medium(t)
			}
			t.Parallel()
			c := harness.Start(t, 3)
			nodes := append(c.Followers(), c.Leader())
			runFiles(t, files, server(c, 2, func(conn string) *harness.Node {
				sum := 0
				for _, r := range conn {
					sum += int(r)
				}
				return nodes[sum%len(nodes)]
			}), tier.Sample(quick, every), nil)
		})
	}
}

func TestSessionsAtOneOfThreeNodes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	leader, follower := c.Leader(), c.Followers()[0]
	t.Run("leader", func(t *testing.T) {
		runSessions(t, server(c, 3, func(string) *harness.Node { return leader }), quick, nil)
	})
	t.Run("follower", func(t *testing.T) {
		runSessions(t, server(c, 2, func(string) *harness.Node { return follower }), quick, nil)
	})
}

// The leader is partitioned from its followers under load, and foxtail torture checks the histories of the clients.
// The test mostly waits, so it runs beside the session scripts instead of in package torture.
func TestPartitionOfTheLeaderPreservesLinearizability(t *testing.T) {
	t.Parallel()
	out, err := child.Command(harness.Binary(t), "torture", "--dir", t.TempDir()+"/data",
		"--seed", "3", "--time", "1s", "--rate", "500", "--faults", "cut-leader").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("PASS")) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestGoClientSurvivesNodeFailure(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	db, err := client.Dial(t.Context(), c.Addrs(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ctx := t.Context()
	big := bytes.Repeat([]byte("fox\r\n\x00"), 100_000)
	for i, value := range [][]byte{[]byte("1"), {}, big} {
		key := fmt.Sprint("key ", i)
		if err := db.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
		if got, err := db.Get(ctx, key); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("%s: got %d bytes, %v, want %d", key, len(got), err, len(value))
		}
	}
	if n, err := db.Delete(ctx, "key 0", "nothing"); n != 1 || err != nil {
		t.Errorf("Delete: got %d, %v", n, err)
	}
	c.Leader().Kill()
	var uncertain *client.UncertainError
	if err := db.Put(ctx, "after", []byte("x")); errors.As(err, &uncertain) {
		err = db.Put(ctx, "after", []byte("x"))
		if err != nil {
			t.Error(err)
		}
	} else if err != nil {
		t.Error(err)
	}
	if got, err := db.Get(ctx, "after"); string(got) != "x" || err != nil {
		t.Errorf("after the leader died: got %q, %v", got, err)
	}
}

// COMMAND COUNT, COMMAND LIST and COMMAND must agree, because clients build their command tables from them. COMMAND
// LIST names subcommands like "config|get", and omits only internal and unsupported commands.
func TestCommandCountListAndTableAgree(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	ask := func(args ...string) client.Value {
		t.Helper()
		v, err := harness.Ask(c.Nodes[0].Addr(), args...)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	count, all, list := ask("COMMAND", "COUNT").Int, ask("COMMAND"), 0
	for _, e := range all.Elems {
		if !engine.DocOf(e.Elems[0].Str).IsForUsers() {
			list++
		}
	}
	for _, e := range ask("COMMAND", "LIST").Elems {
		if !engine.DocOf(e.Str).IsForUsers() {
			t.Errorf("COMMAND LIST has %s, which is internal or unsupported", e.Str)
		}
		if !strings.Contains(e.Str, "|") {
			list++
		}
	}
	if int(count) != list || list != len(all.Elems) || count < 100 {
		t.Errorf("COMMAND COUNT %d, LIST %d, COMMAND %d", count, list, len(all.Elems))
	}
}

// The entry point of the image is the program, so "docker run IMAGE foxtail --version" repeats its name.
func TestProgramIsSkippedAsFirstArgument(t *testing.T) {
	t.Parallel()
	const isVersion = "foxtail " + version + "\n"
	for name, test := range map[string]struct {
		mode os.FileMode // mode of the file "foxtail" in the current directory, or 0 for no file
		args string
		want string
	}{
		"no file":         {0, "foxtail --version", isVersion},
		"the program":     {0o755, "foxtail --version", isVersion},
		"its path":        {0, "/foxtail --version", isVersion},
		"a configuration": {0o644, "foxtail --port none", "nonsense"},
	} {
		cmd := child.Command(harness.Binary(t), strings.Fields(test.args)...)
		cmd.Dir = t.TempDir()
		if test.mode != 0 {
			if err := os.WriteFile(cmd.Dir+"/foxtail", []byte("nonsense 1\n"), test.mode); err != nil {
				t.Fatal(err)
			}
		}

		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), test.want) {
			t.Errorf("%s: got %q (%v), want %q", name, out, err, test.want)
		}
	}
}

func TestVersionMatchesFeatureLevel(t *testing.T) {
	if want := fmt.Sprintf("0.%d.", engine.Level); !strings.HasPrefix(version, want) {
		t.Errorf("version %s, want %s0 or a later one", version, want)
	}
}

// The search examples in the manual must be copies of session scripts, so that the tests of those scripts cover them.
func TestManualSearchExamplesMatchSessionScripts(t *testing.T) {
	for _, name := range []string{"search", "vectors"} {
		page := "docs/develop/" + name + ".md"
		text, err := os.ReadFile(page)
		script, errScript := os.ReadFile("engine/testdata/" + name + "_readme.txt")
		if err != nil || errScript != nil {
			t.Fatal(err, errScript)
		}
		_, example, found := bytes.Cut(script, []byte(page+".\n"))
		if !found || !bytes.Contains(text, example) {
			t.Errorf("%s must have:\n%s", page, example)
		}
	}
}

// A limited user whose rules allow a request gets the administrator's reply, and causes the same log entries. The key
// patterns match all keys, but unlike ~* they make the node check each key.
func TestSessionScriptsOfLimitedUserMatchAdministrator(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	// The other scripts about connections test administrative commands.
	files := slices.DeleteFunc(sessions(t, engineScripts, connectionScripts), func(f *transcript.File) bool {
		return filepath.Dir(f.Name) == connectionScripts && filepath.Base(f.Name) != "pubsub.txt"
	})

	var administrator, limited map[string][]string
	t.Run("replies", func(t *testing.T) {
		t.Run("administrator", func(t *testing.T) {
			t.Parallel()
			administrator = runSessionsAsUser(t, files, "~* &* +@all")
		})
		t.Run("limited", func(t *testing.T) {
			t.Parallel()
			limited = runSessionsAsUser(t, files, "%R~* %W~* &* +@all -@admin")
		})
	})

	for _, f := range files {
		got, want := limited[f.Name], administrator[f.Name]
		if len(want) == 0 {
			t.Errorf("%s: the log has no entry of the administrator", f.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the limited user has caused %d log entries, and the administrator %d:\n%q\n%q",
				f.Name, len(got), len(want), got, want)
		}
	}
}

// runSessionsAsUser checks the replies that the user "app" with these rules gets from a new node. It returns the user's
// log entries by script.
func runSessionsAsUser(t *testing.T, files []*transcript.File, rules string) map[string][]string {
	node := harness.Start(t, 1).Nodes[0]
	harness.Do(t, node, strings.Fields("ACL SETUSER app on >secret "+rules)...)
	category, err := harness.Ask(node.Addr(), "ACL", "CAT", "admin")
	if err != nil {
		t.Fatal(err)
	}
	isAdministrative := map[string]bool{}
	for _, name := range category.Elems {
		isAdministrative[name.Str] = true
	}

	server := transcript.Server{
		Dial:    func(conn string) (transcript.Stream, error) { return dialAsApp(node, conn) },
		Restart: func() error { return nil }, // The script only gets new connections.
	}
	for _, f := range files {
		harness.Do(t, node, "SET", scriptMarker, f.Name)
		backend := delegatingBackend{transcript.NewRemote(server), isAdministrative}
		if v, _, err := backend.Do("", [][]byte{[]byte("FLUSHALL")}); err != nil || v.String() != "OK\n" {
			t.Fatalf("FLUSHALL: %v, %v", v, err)
		}
		report, err := f.Run(backend, transcript.Options{})
		backend.Close()
		for _, m := range report.Mismatches {
			t.Error(m)
		}
		if err != nil {
			t.Error(err)
		}
	}
	return entriesOfApp(t, node)
}

const (
	// scriptMarker is the key whose SET marks the start of a script in the log.
	scriptMarker = "next-script"
	// operatorConn is the name of the connection that stays logged in as the user default.
	operatorConn = "operator"
)

func dialAsApp(node *harness.Node, name string) (transcript.Stream, error) {
	conn, err := harness.Dial(node.Addr())
	if err != nil || name == operatorConn {
		return conn, err
	}
	if v, err := conn.Do("AUTH", "app", "secret"); err != nil || v.IsError() {
		conn.Close()
		return nil, fmt.Errorf("AUTH: %v, %v", v, err)
	}
	return conn, nil
}

// delegatingBackend sends the administrative commands of a script, such as CONFIG SET, on the operator's connection.
type delegatingBackend struct {
	*transcript.Remote
	isAdministrative map[string]bool // by names such as "save" and "config|set"
}

func (b delegatingBackend) Do(conn string, args [][]byte) (transcript.Value, bool, error) {
	name := strings.ToLower(string(args[0]))
	if b.isAdministrative[name] || len(args) > 1 && b.isAdministrative[name+"|"+strings.ToLower(string(args[1]))] {
		conn = operatorConn
	}
	return b.Remote.Do(conn, args)
}

var (
	markerLine = regexp.MustCompile(`\[user default\] SET "` + scriptMarker + `" "(.*)"`)
	appLine    = regexp.MustCompile(`^\S+ \S+ (\d+) \S+ (?:\[db \d+\] )?\[user app\] (?:\[MULTI\] )?(\S+)`)
)

// entriesOfApp returns the name of the first command of each log entry of the user "app", by script. The node's own
// entries are omitted, because their number depends on timing.
func entriesOfApp(t *testing.T, node *harness.Node) map[string][]string {
	listing, err := child.Command(harness.Binary(t), "log", "--show-users", "--from", node.Addr()).CombinedOutput()
	if err != nil {
		t.Fatalf("foxtail log: %v\n%s", err, listing)
	}

	entries := map[string][]string{}
	script, index := "", ""
	for line := range strings.Lines(string(listing)) {
		if m := markerLine.FindStringSubmatch(line); m != nil {
			script = m[1]
		} else if m := appLine.FindStringSubmatch(line); m != nil && m[1] != index {
			index = m[1]
			entries[script] = append(entries[script], m[2])
		}
	}
	return entries
}
