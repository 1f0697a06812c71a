package core

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

func applyAs(t *testing.T, e *Engine, user string, words ...string) string {
	t.Helper()
	b := &BatchWriter{}
	b.AsUser(user)
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	b.Command(0, args)
	if b.Len() != 1 {
		t.Fatalf("%d operations", b.Len())
	}
	sink := &errorSink{}
	if err := e.Apply(Entry{Index: e.Applied() + 1, Term: 1, UnixMs: 1, Seed: 1, Data: b.Bytes()}, sink); err != nil {
		t.Fatal(err)
	}
	return sink.err
}

// errorSink is a Sink that keeps the last error reply.
type errorSink struct {
	replies.Discarder
	err string
}

func (s *errorSink) Reply(int) Reply      { return s }
func (s *errorSink) Done()                {}
func (s *errorSink) Blocked(int, uint64)  {}
func (s *errorSink) Unblock(uint64) Reply { return Discard }
func (s *errorSink) Err(e Error)          { s.err = string(e) }

// A script runs with the permissions that its user has when the entry is applied. A deleted user has no permissions.
func TestScriptsUsePermissionsAtTheirLogPosition(t *testing.T) {
	e := New(DefaultOptions())
	set := func(rules ...string) {
		t.Helper()
		b := &BatchWriter{}
		b.SetUser("u", nil, rules)
		if err := e.Apply(Entry{Index: e.Applied() + 1, Term: 1, UnixMs: 1, Seed: 1, Data: b.Bytes()},
			&errorSink{}); err != nil {
			t.Fatal(err)
		}
	}
	const script = "return redis.call('SET', KEYS[1], 'v')"
	set("on", "nopass", "~a", "+eval", "+set")
	if got := applyAs(t, e, "u", "EVAL", script, "1", "a"); got != "" {
		t.Errorf("allowed: %s", got)
	}
	if got := applyAs(t, e, "u", "EVAL", script, "1", "b"); !strings.Contains(got,
		"ACL failure in script: No permissions to access a key") {
		t.Errorf("another key: %q", got)
	}
	set("-set")
	if got := applyAs(t, e, "u", "EVAL", script, "1", "a"); !strings.Contains(got,
		"ACL failure in script: User u has no permissions to run the 'set' command") {
		t.Errorf("without SET: %q", got)
	}
	b := &BatchWriter{}
	b.DelUsers([]string{"u"})
	if err := e.Apply(Entry{Index: e.Applied() + 1, Term: 1, UnixMs: 1, Seed: 1, Data: b.Bytes()},
		&errorSink{}); err != nil {
		t.Fatal(err)
	}
	if got := applyAs(t, e, "u", "EVAL", script, "1", "a"); !strings.Contains(got,
		"ACL failure in script: User u has no permissions to run the 'set' command") {
		t.Errorf("without the user: %q", got)
	}
}

func TestLastMatchingCommandRuleWins(t *testing.T) {
	configGet, configSet := Command{Name: "config|get"}, Command{Name: "config|set"}
	get, del, sel := Lookup([]byte("get")), Lookup([]byte("del")), &Command{Name: "select"}
	for _, test := range []struct {
		rules   string
		cmd     *Command
		line    string
		allowed bool
	}{
		{"+@all", get, "GET a", true},
		{"-@all +@read", get, "GET a", true},
		{"-@all +@read", del, "DEL a", false},
		{"+@all -@read +get", get, "GET a", true},
		{"+@all +get -@read", get, "GET a", false},
		{"+config", &configGet, "CONFIG GET x", true},
		{"+config -config|get", &configGet, "CONFIG GET x", false},
		{"+config -config|get", &configSet, "CONFIG SET x y", true},
		{"+config|get", &configSet, "CONFIG SET x y", false},
		{"+get", &configGet, "CONFIG GET x", false},
		{"+select|0", sel, "SELECT 0", true},
		{"+select|0", sel, "SELECT 1", false},
		{"+select|0 +select|1", sel, "SELECT 0", true},
		{"+select|0 -select", sel, "SELECT 0", false},
		{"+select|0 -@slow", sel, "SELECT 0", false},
		{"-select +select|0", sel, "SELECT", false},
		{"", &Command{Name: "auth", Flags: NoAuth}, "AUTH x", true},
	} {
		u, fault := ParseACLUser("user u allkeys "+test.rules, nil)
		if fault != "" {
			t.Fatal(fault)
		}
		if d, _ := u.Check(0, test.cmd, args(test.line)); (d == Allowed) != test.allowed {
			t.Errorf("%s: %s: denied %q", test.rules, test.line, d)
		}
	}
}

func TestBatchThatEndsAfterAUserNameIsRejected(t *testing.T) {
	b := &BatchWriter{}
	b.AsUser("u")
	e := New(DefaultOptions())
	if err := e.Apply(Entry{Index: 1, Term: 1, Data: b.Bytes()}, &errorSink{}); !errors.Is(err, ErrBatch) {
		t.Errorf("got %v", err)
	}
}

// Only the listed commands may run in a database to which the user has no access.
func TestCommandsNeedAccessToTheirDatabase(t *testing.T) {
	tenant, fault := ParseACLUser("user tenant on ~* &* +@all db=1", nil)
	if fault != "" {
		t.Fatal(fault)
	}
	for _, cmd := range Commands() {
		if cmd.Do == nil {
			continue
		}
		group, sub, _ := strings.Cut(cmd.Name, "|")
		want := DeniedDB
		if sub == "help" || slices.Contains([]string{"script", "function", "swapdb"}, group) {
			want = Allowed
		}
		if got, _ := tenant.Check(0, cmd, args(group+" 1 1 1 1 1")); got != want {
			t.Errorf("%s in database 0: denied for %q, want %q", cmd.Name, got, want)
		}
	}
}

// Version 0.5 let this script drop an index of database 0, so its log must still do that.
func TestSearchInScriptsKeepsToTheDatabasesFromLevel6(t *testing.T) {
	for level, want := range map[int]string{
		5: "+OK\r\n",
		6: "-ERR ACL failure in script: ",
	} {
		n := newNode(t)
		n.batch.Command(0, args("FT.CREATE docs SCHEMA t TEXT"))
		n.batch.SetUser("tenant", nil, strings.Fields("on ~* +@all db=1 (~* +eval db=0)"))
		n.batch.SetLevel(level)
		n.apply()
		n.reply.out = nil
		n.batch.AsUser("tenant")
		n.batch.Command(0, args("EVAL return(redis.call('FT.DROPINDEX','docs')) 0"))
		n.batch.SetLevel(level)
		n.apply()
		if got := string(n.reply.out); !strings.HasPrefix(got, want) {
			t.Errorf("level %d: the script replies %q, want %q", level, got, want)
		}
		if got := n.atLevel(level, "FT._LIST"); strings.Contains(got, "docs") != (level == 6) {
			t.Errorf("level %d: the indexes are %q", level, got)
		}
	}
}
