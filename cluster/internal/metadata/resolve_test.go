package metadata

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// admitNamed admits a node, which replaces the member with the same name.
func admitNamed(t *testing.T, m *State, id, name, host string) {
	t.Helper()
	op := Op{Kind: "admit", NodeID: id, Name: name, Level: m.Level}
	op.Addr = nodestatus.Addr{Host: host, BusPort: int(m.NextNumber)}
	op.Replaces = m.MemberReplacedBy(name, op.Addr)
	mustApply(t, m, op)
}

// metaWithNames returns the metadata of an unnamed founder, and of the members b and c.
func metaWithNames(t *testing.T, level int) *State {
	m := New(level, new(uint64))
	founder := opOfNode("init", 1, MainSite, 0)
	founder.Level = level
	mustApply(t, m, founder, Op{Kind: "level", Level: level})
	admitNamed(t, m, "id-b", "b", "h2.example")
	admitNamed(t, m, "id-c", "c", "10.0.0.3")
	return m
}

// requireCandidates checks that word stands for the only ID, or is refused with all of several IDs.
func requireCandidates(t *testing.T, resolve func(string) (string, error), word string, ids ...string) {
	t.Helper()
	got, err := resolve(word)
	if len(ids) == 1 {
		if got != ids[0] || err != nil {
			t.Errorf("%q stands for %q, %v, want %q", word, got, err, ids[0])
		}
		return
	}
	for _, id := range ids {
		if got != "" || !errors.Is(err, ErrAmbiguousName) || !strings.Contains(err.Error(), id) {
			t.Errorf("%q stands for %q, %v, want a refusal that names %q", word, got, err, id)
		}
	}
}

func TestNameThatCanMeanAnotherMemberIsRefused(t *testing.T) {
	for _, c := range []struct {
		name, host string
		want       []string
	}{
		{"d", "h4", []string{"id-d"}},
		{"h4", "h4", []string{"id-d"}},
		{"10", "h4", []string{"id-d"}},         // An IP address has no domain.
		{"h2", "h2.example", []string{"id-d"}}, // The other node on this machine has its own name.
		{"h1", "h1", []string{"id-d", "1 (the member"}},
		{"h2", "h4", []string{"id-d", "id-b"}},
		{"10.0.0.3", "h4", []string{"id-d", "id-c"}},
		{"id-b", "h4", []string{"id-d", "id-b (the member"}},
	} {
		m := metaWithNames(t, FormerNamesLevel)
		admitNamed(t, m, "id-d", c.name, c.host)
		requireCandidates(t, m.Resolve, c.name, c.want...)
		requireCandidates(t, m.ResolveForDismissal, c.name, c.want...)
		for _, noName := range []string{"id-d", "unknown", ""} {
			requireCandidates(t, m.ResolveForDismissal, noName, noName)
		}
	}
}

func TestDismissalByNameNeverHitsASuccessor(t *testing.T) {
	for _, isRemovedFirst := range []bool{false, true} {
		m := metaWithNames(t, FormerNamesLevel)
		if isRemovedFirst {
			mustApply(t, m, Op{Kind: "remove", NodeID: "id-b"})
			requireCandidates(t, m.ResolveForDismissal, "b", "id-b")
		}
		admitNamed(t, m, "id-new", "b", "h4")
		requireCandidates(t, m.Resolve, "b", "id-b", "id-new")
		mustApply(t, m, Op{Kind: "left", NodeID: "id-b"})

		snapshot, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		m = New(FormerNamesLevel, new(uint64))
		install, err := m.Restore(bytes.NewReader(snapshot))
		if err != nil {
			t.Fatal(err)
		}
		install()
		requireCandidates(t, m.Resolve, "b", "id-new")
		requireCandidates(t, m.ResolveForDismissal, "b", "id-b", "id-new")
		requireCandidates(t, m.ResolveForDismissal, "id-new", "id-new")
		requireCandidates(t, m.ResolveForDismissal, "c", "id-c")
	}
}

func TestDismissalByNameNeverHitsTheSuccessorOfARenamedMember(t *testing.T) {
	m := metaWithNames(t, FormerNamesLevel)
	rename := func(id, name string) {
		mustApply(t, m, Op{Kind: "addr", NodeID: id, Name: name, Addr: m.ByID(id).Addr, Level: m.Level})
	}
	rename("id-c", "c")
	requireCandidates(t, m.ResolveForDismissal, "c", "id-c")

	rename("id-b", "d")
	requireCandidates(t, m.ResolveForDismissal, "d", "id-b")
	requireCandidates(t, m.ResolveForDismissal, "b", "b")

	rename("id-c", "b")
	requireCandidates(t, m.Resolve, "b", "id-c")
	requireCandidates(t, m.ResolveForDismissal, "b", "id-b", "id-c")

	rename("id-c", "e")
	rename("id-c", "b")
	requireCandidates(t, m.ResolveForDismissal, "b", "id-c", "an earlier holder")
}

// The removal of the last old node can itself raise the level, after which a repetition would find only the successor.
func TestDismissalByNameWaitsForTheLevelThatRecordsNames(t *testing.T) {
	m := metaWithNames(t, FormerNamesLevel-1)
	_, err := m.ResolveForDismissal("c")
	if !errors.Is(err, ErrAmbiguousName) || !strings.Contains(err.Error(), "id-c") {
		t.Errorf("got %v, want a refusal that names id-c", err)
	}
	requireCandidates(t, m.Resolve, "c", "id-c")
	requireCandidates(t, m.ResolveForDismissal, "id-c", "id-c")

	mustApply(t, m, Op{Kind: "remove", NodeID: "id-c"}, Op{Kind: "left", NodeID: "id-c"})
	if m.FormerNames != nil {
		t.Errorf("the metadata has the former names %v, which the previous version lacks", m.FormerNames)
	}
}
