package remedies

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// remedyCase creates the state of one finding, and follows its advice until the finding ends.
type remedyCase struct {
	kind    string
	name    string
	actions []health.Action // the actions of the finding that the case carries out
	// beside lists the other findings that are true in this state, and whose advice agrees with that of the finding.
	beside []string
	run    func(t *testing.T, s *scene)
}

var cases []remedyCase

// register adds cases. The result lets a file call the function in a declaration.
func register(more ...remedyCase) bool {
	cases = append(cases, more...)
	return true
}

// These kinds print the steps of no-majority for a voter that runs but is unreachable, so that kind has the cases.
var (
	kindsWithAbsentVoters      = []string{"no-leader", "no-common-leader", "founder-down"}
	actionsForUnreachableNodes = []health.Action{health.CheckProcess, health.FixCertificate, health.Inspect}
)

// hasCase reports whether some case carries out the remedy.
func hasCase(r obedient.Remedy) bool {
	if slices.Contains(kindsWithAbsentVoters, r.Kind) && slices.Contains(actionsForUnreachableNodes, r.Action) {
		r.Kind = "no-majority"
	}
	return slices.ContainsFunc(cases, func(c remedyCase) bool {
		return c.kind == r.Kind && slices.Contains(c.actions, r.Action)
	})
}

func TestRemedies(t *testing.T) {
	tier.Slow(t)
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("redis-cli is not installed")
	}
	t.Parallel()
	for _, c := range cases {
		t.Run(c.kind+"/"+c.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, &c)
			c.run(t, s)

			for _, action := range c.actions {
				if !s.HasFollowed(obedient.Remedy{Kind: c.kind, Action: action}) {
					t.Errorf("the case has not carried out the action %s", action)
				}
			}
			if !s.wasSeen || !s.hasEnded {
				t.Error("the case must see the finding, and then call expectEnd")
			}
		})
	}
}
