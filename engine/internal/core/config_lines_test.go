package core

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/requirepass"
)

func (n *node) setAtLevel(level int, name, value string) {
	n.batch.SetSettings(map[string]string{name: value})
	n.batch.SetLevel(level)
	n.apply()
}

// Below ConfigureLevel, snapshots cannot store the former values of settings, so the engine must not record them.
func TestLineHistoryBeginsAtItsLevel(t *testing.T) {
	for level, want := range map[int]bool{ConfigureLevel - 1: false, ConfigureLevel: true} {
		n := newNode(t)
		n.setAtLevel(level, "maxmemory", "1")
		n.setAtLevel(level, "maxmemory", "2")
		if got := n.e.IsStaleLine("maxmemory", "1", 0); got != want {
			t.Errorf("level %d: the former value is stale: %v, want %v", level, got, want)
		}
	}
}

func TestLineHistoryIsBoundedAndSurvivesSnapshot(t *testing.T) {
	n := newNode(t)
	n.batch.SetUser("u", nil, []string{"on", ">p"})
	n.batch.DelUsers([]string{"u"})
	for i := range recentPairsMax + 2 {
		n.batch.SetSettings(map[string]string{"maxmemory": strconv.Itoa(i)})
	}
	n.batch.SetLevel(ConfigureLevel)
	n.apply()
	e := n.restoredCopy(t)
	end, last := n.e.LinePosition(), strconv.Itoa(recentPairsMax)
	for _, test := range []struct {
		name, value string
		since       uint64
		want        bool
	}{
		{"maxmemory", "0", 0, false}, {"maxmemory", "1", 0, true},
		{"maxmemory", last, end - 1, true}, {"maxmemory", last, end, false}, {"maxmemory", last, end + 9, false},
		{"user u", "user u on >p +get", end, true}, {"user u", "user u on >q", end, false},
	} {
		if got := e.IsStaleLine(test.name, test.value, test.since); got != test.want {
			t.Errorf("%s %s since %d is stale: %v, want %v", test.name, test.value, test.since, got, test.want)
		}
	}
}

func TestConfigureIsListedAsCommands(t *testing.T) {
	n := newNode(t)
	n.e.entry.level = ConfigureLevel
	n.batch.Configure(n.e, map[string]string{
		"maxmemory": "5", StartupSetting: "{}", "user a": "user a on +get", "user b": "",
	})
	changes, err := Changes(n.batch.Bytes())
	var got []byte
	for _, c := range changes {
		got = append(append(got, bytes.Join(c.Args, []byte(" "))...), ';')
	}
	if want := "ACL SETUSER a reset on +get;ACL DELUSER b;CONFIG SET maxmemory 5;"; err != nil || string(got) != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}

// restoredCopy returns the engine that a snapshot of the node gives.
func (n *node) restoredCopy(t *testing.T) *Engine {
	t.Helper()
	var data bytes.Buffer
	s := n.e.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&data); err != nil {
		t.Fatal(err)
	}
	e, err := Restore(n.e.opt, &data)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestRevokedPasswordIsNeverForgotten(t *testing.T) {
	for level, want := range map[int]bool{feature.RevokedPasswordsStay - 1: false, feature.RevokedPasswordsStay: true} {
		for name, count := range map[string]int{"default": 300, "u": recentPairsMax + 2} {
			n := newNode(t)
			for i := range count {
				n.batch.SetUser(name, nil, []string{"resetpass", ">" + strconv.Itoa(i)})
			}
			n.batch.ProposePassword(requirepass.Proposal{Hash: HashPassword([]byte("0")), Condition: requirepass.IfNew})
			n.batch.SetLevel(level)
			n.apply()

			e := n.restoredCopy(t)
			isRefused := e.IsStaleLine(UserLine+name, UserLine+name+" on >0 +get", e.LinePosition())
			if isRefused != want {
				t.Errorf("level %d: the first password of %s is refused: %v, want %v", level, name, isRefused, want)
			}
		}
	}
}

func TestFormerDefinitionsBeginAtTheirLevelAndSurviveSnapshot(t *testing.T) {
	for level, want := range map[int]int{feature.FormerDefinitions - 1: 0, feature.FormerDefinitions: 32} {
		n := newNode(t)
		for i := range formerDefinitionsMax + 2 {
			n.batch.SetUser("u", nil, []string{">p", "resetkeys", "~" + strconv.Itoa(i)})
		}
		n.batch.SetLevel(level)
		n.apply()

		e := n.restoredCopy(t)
		lines, isComplete := e.FormerDefinitions("u", 0)
		if len(lines) != want || isComplete != (want == 0) || strings.Contains(strings.Join(lines, ""), "#") {
			t.Errorf("level %d: the history is complete: %v, and has %q, want %d lines", level, isComplete, lines, want)
		}
		lines, isComplete = e.FormerDefinitions("u", e.LinePosition()-1)
		if len(lines) != min(want, 1) || !isComplete {
			t.Errorf("level %d: the last change is complete: %v, and has %q", level, isComplete, lines)
		}
	}
}

func TestDeletionOfAUserOutlastsTheFormerValues(t *testing.T) {
	n := newNode(t)
	n.batch.SetUser("kept", nil, []string{"+get"})
	n.batch.SetUser("deleted", nil, []string{"+get"})
	n.batch.DelUsers([]string{"deleted"})
	n.batch.SetUser("deleted", nil, []string{"on"})
	for i := range recentPairsMax + 2 {
		n.batch.SetSettings(map[string]string{"maxmemory": strconv.Itoa(i)})
	}
	n.batch.SetLevel(feature.FormerDefinitions)
	n.apply()

	e := n.restoredCopy(t)
	for _, test := range []struct {
		name  string
		since uint64
		want  bool
	}{{"deleted", 0, false}, {"deleted", e.LinePosition() - 1, true}, {"kept", 0, true}} {
		if _, got := e.FormerDefinitions(test.name, test.since); got != test.want {
			t.Errorf("the history of %s since %d is complete: %v, want %v", test.name, test.since, got, test.want)
		}
	}
}

// Each change of a user sends all users to the other shards as one log entry.
func TestCopyForOtherShardsOmitsFormerDefinitions(t *testing.T) {
	n := newNode(t)
	n.batch.SetUser("u", nil, []string{"~former"})
	n.batch.SetUser("u", nil, []string{"resetkeys", "~current"})
	n.batch.SetLevel(feature.FormerDefinitions)
	n.apply()

	lines, _ := n.e.FormerDefinitions("u", 0)
	data := string(n.e.Shared().Data)
	if len(lines) != 1 || strings.Contains(data, "~former") || !strings.Contains(data, "~current") {
		t.Errorf("the former definitions are %q, and the copy is %q", lines, data)
	}
}

func TestRepeatedPairOutlivesItsFirstOccurrence(t *testing.T) {
	var p recentPairs
	p.add("repeated", "")
	p.add("single", "")
	p.add("repeated", "")
	for i := range recentPairsMax - 1 {
		p.add("other", strconv.Itoa(i))
	}
	p.dropOldest()
	got := [...]bool{p.has("repeated", "", 2), p.has("repeated", "", 3), p.has("single", "", 0)}
	if want := [...]bool{true, false, false}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A start looks up the password of each edited user on the event loop.
func TestLookupAmongManyRevokedPasswordsIsQuick(t *testing.T) {
	tier.Medium(t)
	const count = 300_000
	var p recentPairs
	for i := range count {
		p.add("u", strconv.Itoa(2*i))
	}
	began := time.Now()
	for i := range count {
		if got := p.has("u", strconv.Itoa(count+i), 0); got != (i%2 == 0) {
			t.Fatalf("password %d is revoked: %v", count+i, got)
		}
		if time.Since(began) > 10*time.Second {
			t.Fatalf("%d lookups have taken 10 s", i)
		}
	}
}
