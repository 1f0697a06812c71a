package health

import (
	"strings"
	"testing"
)

func TestEmptyNodeProtectsTheOnlyCopy(t *testing.T) {
	empty := "state=up voter=0 loading=1 join_trouble=x join_cause=no-quorum join_addresses=a:1 " +
		fails("loading", "loading")
	for mode, want := range map[string]string{
		" aof_enabled=0": "only in the memory of a:1: do not stop a:1.",
		" aof_enabled=1": "Keep the data of a:1, which may be all that remains.",
	} {
		got := said(t, Reader{}, empty+mode)
		if !strings.HasPrefix(got, "The quorum is lost") || !strings.Contains(got, want) ||
			!strings.Contains(got, "foxtail status a:1") {
			t.Errorf("%s: got %s, want %q", mode, got, want)
		}
	}
}

// actionsOf returns the kinds of all findings, each with the actions of its steps.
func actionsOf(r Report) (text string) {
	for _, trouble := range r.Troubles {
		text += string(trouble.Kind) + ":"
		for _, s := range trouble.Steps {
			text += " " + string(s.Action)
		}
		text += ";"
	}
	return text
}

func TestLostShardGetsNoRecovery(t *testing.T) {
	const working = up + "raft_group_0=term=2,leader=0,commit=9,leaderless=9,voters=2 "
	first := judged(t, working+"shard=2 raft_group_2=term=1,leader=1,voters=1", down+"shard=1")
	if got, want := actionsOf(first), "no-common-leader:;no-majority: start-node fence restore;"; got != want {
		t.Errorf("without shard 1, the steps are %q, want %q", got, want)
	}
	second := judged(t, up+"shard=1", down+"shard=2")
	if got, want := actionsOf(second), "no-majority: start-node fence add-node;"; got != want {
		t.Errorf("without shard 2, the steps are %q, want %q", got, want)
	}
	silent := judged(t, up+"shard=1", down+"shard=2", down+"shard=2", "state=silent shard=2")
	if got := actionsOf(silent); strings.Contains(got, "fence") {
		t.Errorf("a shard with a running node is given up: %s", got)
	}
}

// The stopped voter cannot complete a quorum, but may have the newest log.
func TestVoterWithDataReturnsBeforeARecovery(t *testing.T) {
	empty := because("emptied", "x")
	r := judged(t, leaderless, down, empty, empty, empty)
	if got, want := actionsOf(r), "no-majority: start-node fence recover;"; got != want {
		t.Errorf("the steps are %q, want %q", got, want)
	}
}
