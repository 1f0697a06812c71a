package remedies

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// scene is the operator and the acknowledged writes of one case.
type scene struct {
	*obedient.Operator
	// ask sends the case's reads and writes. A case with TLS or a password replaces the function.
	ask func(addr string, args ...string) (client.Value, error)

	t        *testing.T
	ofCase   *remedyCase
	written  []string // the keys whose writes were acknowledged
	wasSeen  bool
	hasEnded bool
}

// alwaysPossible are the findings that any case may have: a slow disk comes from the test's machine, CONFIG SET
// makes a directive differ from the configuration, and work in progress is a notice without steps.
var alwaysPossible = []string{"disk-slow", "directive-differs", "in-progress"}

func newScene(t *testing.T, c *remedyCase) *scene {
	s := &scene{Operator: obedient.New(t), ask: harness.Ask, t: t, ofCase: c}
	s.Audit = s.requireCases
	return s
}

// requireCases fails the test if the case's finding has a step that no case carries out.
func (s *scene) requireCases(r *obedient.Report) {
	for _, trouble := range r.OfKind(s.ofCase.kind) {
		for _, step := range trouble.Steps {
			if !hasCase(obedient.Remedy{Kind: trouble.Kind, Action: step.Action}) {
				s.t.Fatalf("no case carries out the action %s of %s: %s", step.Action, trouble.Kind, step.Text)
			}
		}
	}
}

// seen waits until the status has the case's finding, and no other finding than those that the case lists.
func (s *scene) seen() obedient.Trouble {
	s.t.Helper()
	c := s.ofCase
	report := s.Await("the finding "+c.kind, func(r *obedient.Report) error {
		if len(r.OfKind(c.kind)) == 0 {
			return errors.New("the finding is absent")
		}
		return hasOnly(r, slices.Concat(c.beside, alwaysPossible, []string{c.kind}))
	})
	s.wasSeen = true
	return report.OfKind(c.kind)[0]
}

func hasOnly(r *obedient.Report, kinds []string) error {
	for _, trouble := range r.Troubles {
		if !slices.Contains(kinds, trouble.Kind) {
			return fmt.Errorf("the finding %s is not expected", trouble.Kind)
		}
	}
	return nil
}

// step waits until the case's finding has a step with the action whose text contains part.
func (s *scene) step(action health.Action, part string) obedient.Step {
	s.t.Helper()
	if !s.wasSeen {
		s.seen()
	}
	return s.Advised(s.ofCase.kind, action, part)
}

// follow runs the command of a step of the case's finding, and returns its output.
func (s *scene) follow(action health.Action, part string) string {
	s.t.Helper()
	return s.Run(s.step(action, part))
}

// startCluster starts nodes, writes a key, and asks the last node for the status. The first node has no join.
func (s *scene) startCluster(nodes int, args ...string) *harness.Cluster {
	s.t.Helper()
	c := harness.Start(s.t, nodes, args...)
	s.Asked = c.Nodes[nodes-1]
	s.write(s.Asked)
	return c
}

// write sets a new key at a node, and waits until the write is acknowledged. expectEnd then demands the key.
func (s *scene) write(n *harness.Node) {
	s.t.Helper()
	key := fmt.Sprint("kept", len(s.written))
	within(s.t, s.WaitMax, "a write at "+n.Name, s.replies(n, "OK", "SET", key, key))
	s.written = append(s.written, key)
}

// expectData waits until a node serves all acknowledged writes, which a second cluster would lack.
func (s *scene) expectData(n *harness.Node) {
	s.t.Helper()
	for _, key := range s.written {
		within(s.t, s.WaitMax, "the data of "+n.Name, s.replies(n, key, "GET", key))
	}
}

// replies returns a check that a node replies to a request with the given text.
func (s *scene) replies(n *harness.Node, want string, args ...string) func() error {
	return func() error {
		v, err := s.ask(n.Addr(), args...)
		if err == nil && v.Str != want {
			err = fmt.Errorf("%s: %.40q replies %.80q", n.Name, args, v.Str)
		}
		return err
	}
}

// expectEnd waits until the case's finding has ended, the cluster serves, and no other findings remain than the given
// ones. It then checks all acknowledged writes at the asked node.
func (s *scene) expectEnd(remaining ...string) {
	s.t.Helper()
	s.Await("the end of the problem", func(r *obedient.Report) error {
		if len(r.Outages) > 0 || len(r.OfKind(s.ofCase.kind)) > 0 {
			return errors.New("the problem persists")
		}
		return hasOnly(r, slices.Concat(remaining, alwaysPossible))
	})
	if len(s.written) == 0 {
		s.t.Error("the case has no acknowledged write to check")
	}
	s.expectData(s.Asked)
	s.hasEnded = true
}

// lose kills a node, and deletes its directory.
func (s *scene) lose(n *harness.Node) {
	s.t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.Dir); err != nil {
		s.t.Fatal(err)
	}
}
