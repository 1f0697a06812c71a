package acl

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine"
)

func newUsers(t *testing.T, password string, lines ...string) *Users {
	t.Helper()
	e := engine.New(engine.DefaultOptions())
	u := &Users{Engine: func() *engine.Engine { return e }}
	u.SetPassword(password)
	if len(lines) > 0 {
		var b engine.BatchWriter
		b.LoadUsers(lines)
		if err := e.Apply(engine.Entry{Index: 1, Term: 1, Data: b.Bytes()}, sink{}); err != nil {
			t.Fatal(err)
		}
	}
	return u
}

// sink discards all replies.
type sink struct{}

func (sink) Reply(int) engine.Reply      { return engine.Discard }
func (sink) Done()                       {}
func (sink) Blocked(int, uint64)         {}
func (sink) Unblock(uint64) engine.Reply { return engine.Discard }

func TestDefaultUserIsConfiguredUntilItIsChanged(t *testing.T) {
	for _, test := range []struct {
		password string
		users    []string
		login    string
		want     bool
	}{
		{"", nil, "anything", true},
		{"secret", nil, "secret", true},
		{"secret", nil, "", false},
		{"secret", []string{"user default on nopass"}, "other", true},
		{"secret", []string{"user default on >new"}, "secret", false},
		{"secret", []string{"user default off >secret"}, "secret", false},
		{"secret", []string{"user alice on nopass"}, "secret", true},
	} {
		u := newUsers(t, test.password, test.users...)
		if got := u.CanLogin("default", []byte(test.login)); got != test.want {
			t.Errorf("requirepass %q, users %q: login with %q: %v", test.password, test.users, test.login, got)
		}
	}
	u := newUsers(t, "", "user alice on nopass", "user zoe on nopass")
	var names []string
	for _, user := range u.All() {
		names = append(names, user.Name)
	}
	if want := []string{"alice", "default", "zoe"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

// The rules that enter the log contain only password hashes. The rules for the default user start from the hash of the
// configured password.
func TestSetuserRulesContainNoPlaintextPassword(t *testing.T) {
	u := newUsers(t, "secret")
	base, rules, fault := u.SetuserRules("default", [][]byte{[]byte(">new"), []byte("+get")}, false, nil)
	if fault != "" || !slices.Equal(base, []string{"#" + engine.HashPassword([]byte("secret"))}) ||
		!slices.Equal(rules, []string{"#" + engine.HashPassword([]byte("new")), "+get"}) {
		t.Errorf("base %q, rules %q, fault %q", base, rules, fault)
	}
	_, rules, _ = u.SetuserRules("alice", [][]byte{[]byte("reset"), []byte("(+get"), []byte("~a)")}, true, nil)
	if want := []string{"allchannels", "reset", "allchannels", "(allchannels +get", "~a)"}; !slices.Equal(rules, want) {
		t.Errorf("got %q, want %q", rules, want)
	}
	if _, _, fault := u.SetuserRules("alice", [][]byte{[]byte("<none")}, false, nil); !strings.Contains(string(fault), "'<none'") {
		t.Errorf("the error does not quote the rule: %q", fault)
	}
}

// Equal denials within a minute are merged into one entry, which then becomes the newest entry.
func TestLogMergesEqualDenialsWithinAMinute(t *testing.T) {
	var l Log
	for i := range 4 {
		l.Add(Denial{Reason: "key", Object: fmt.Sprint(i % 3)}, int64(i), 3)
	}
	last := l.Last(10)
	if len(last) != 3 || last[0].Object != "0" || last[0].Count != 2 || last[0].ID != 0 || last[0].CreatedMs != 0 || last[0].UpdatedMs != 3 || last[2].Object != "1" {
		t.Errorf("%+v", last)
	}
	l.Add(Denial{Reason: "key", Object: "0"}, mergeMs, 2)
	if last := l.Last(10); len(last) != 2 || last[0].Count != 1 || last[0].ID != 3 {
		t.Errorf("after a minute, and with 2 entries at most: %+v", last)
	}
	l.Add(Denial{Reason: "auth"}, mergeMs, 0)
	if l.Count("key") != 5 || l.Count("auth") != 1 || len(l.Last(10)) != 2 {
		t.Errorf("%d keys, %d logins, %d entries", l.Count("key"), l.Count("auth"), len(l.Last(10)))
	}
}

func TestLogDoesNotRetainALongKey(t *testing.T) {
	var l Log
	key := strings.Repeat("k", 2*objectMax)
	l.Add(Denial{Reason: "key", Object: key}, 0, 1)
	if got := l.Last(1)[0].Object; got != key[:objectMax] || unsafe.StringData(got) == unsafe.StringData(key) {
		t.Errorf("the entry has %d bytes of the key, want a copy of %d bytes", len(got), objectMax)
	}
}

func TestFileRoundTrips(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	want := newUsers(t, "secret", "user alice on >pw ~a* +get (+set ~b)").Describe()
	if err := WriteFile(path, want); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(path, nil, func(string, ...any) {}); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q (%v)", got, want, err)
	}
}
