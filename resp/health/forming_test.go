package health

import (
	"slices"
	"strings"
	"testing"
)

func TestBootstrappingClusterReportsOnlyTheRootCause(t *testing.T) {
	founder := up + "waiting_founder=fox1:6379 loading=1 " + fails("loading", "loading")
	learner := founder + "voter=0 joins=1 "
	const stopped = down + "trouble=connection~refused trouble_cause=port-closed "
	const firewalled = down + "voter=0 never_reached=fox3:16379 trouble=timed~out trouble_cause=timed-out"

	for name, c := range map[string]struct {
		nodes   []string
		kinds   []string
		actions []Action // the suggested actions for the first problem
	}{
		"copying": {[]string{founder, learner, learner}, []string{"forming"}, nil},
		"closed port": {
			[]string{founder, learner, firewalled}, []string{"forming", "never-reached"},
			[]Action{CheckNetwork, RemoveNode, FixConfig},
		},
		"fourth node": {
			[]string{founder, firewalled, learner, learner}, []string{"forming", "never-reached"},
			[]Action{CheckNetwork, RemoveNode, FixConfig},
		},
		"not joined": {[]string{founder, learner}, []string{"forming"}, []Action{StartNode, PromoteNode, FixConfig}},
		"stopped founder": {
			[]string{stopped, learner, firewalled}, []string{"founder-down"}, []Action{StartNode, RejoinNode},
		},
		"empty founder": {
			[]string{down, learner + "founder_lost=1", firewalled}, []string{"founder-lost"}, []Action{RejoinNode},
		},
	} {
		r := judged(t, c.nodes...)
		if r.Level != Failure || !strings.Contains(r.Detail, "does not have its voters yet") {
			t.Errorf("%s: the verdict is %v: %s", name, r.Level, r.Detail)
		}

		var kinds []string
		for _, trouble := range r.Troubles {
			kinds = append(kinds, string(trouble.Kind))
		}
		var actions []Action
		for _, s := range r.Troubles[0].Steps {
			actions = append(actions, s.Action)
		}
		if !slices.Equal(kinds, c.kinds) || !slices.Equal(actions, c.actions) {
			t.Errorf("%s: got %v with %v, want %v with %v", name, kinds, actions, c.kinds, c.actions)
		}
	}
}
