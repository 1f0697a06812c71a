package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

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
