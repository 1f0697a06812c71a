package acceptance

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// mixedStatus is the output of foxtail status --json in both versions.
type mixedStatus struct {
	Report struct {
		obedient.Report
		MayFail int
	}
	Nodes []struct {
		State, Version                       string
		Lag, Keys, DataBytes, UptimeSeconds  *int64
		ProcessBytes, DiskFreeBytes, Clients *int64
	}
}

// Each version's program is asked at a node of each version, while each version leads, and then after a failure.
func TestStatusWorksInAClusterOfTwoVersions(t *testing.T) {
	tier.Slow(t)
	programs := []string{build(t, previousRelease().commit), harness.Binary(t)}
	var nodes []*harness.Node
	for i := range 3 {
		n := harness.NewNode(t, fmt.Sprint("node ", i+1))
		n.Exe = programs[i%2]
		if i > 0 {
			n.Join = nodes[0].Addr()
		}
		n.Start()
		n.WaitReady()
		nodes = append(nodes, n)
	}
	cluster := harness.Start(t, 0).Of(nodes)
	cluster.WaitVoters(3)
	do(t, nodes[0], "SET", "key", "value")

	expect := func(what string, check func(s *mixedStatus) error) {
		for _, program := range programs {
			for _, asked := range nodes[:2] {
				asked.WaitFor(what+" from "+program, func() error {
					var s mixedStatus
					out, exit := child.Command(program, "status", "--json", asked.Addr()).Output()
					if err := json.Unmarshal(out, &s); err != nil {
						return fmt.Errorf("%w (%v): %s", err, exit, out)
					}
					if err := check(&s); err != nil {
						return fmt.Errorf("%w: %s", err, out)
					}
					return nil
				})
			}
		}
	}

	for _, leader := range nodes[:2] {
		if cluster.Leader() != leader {
			do(t, leader, "RAFT", "TRANSFER", memberID(t, leader))
		}
		expect("a healthy status", (*mixedStatus).checkHealthy)
	}
	nodes[2].Kill()
	expect("the stopped node", (*mixedStatus).checkOneDown)
}

func (s *mixedStatus) checkHealthy() error {
	if len(s.Nodes) != 3 || s.Report.MayFail != 1 || len(s.Report.Outages) > 0 {
		return fmt.Errorf("%d nodes tolerate %d failures", len(s.Nodes), s.Report.MayFail)
	}
	for _, n := range s.Nodes {
		figures := []*int64{n.Lag, n.Keys, n.DataBytes, n.UptimeSeconds, n.ProcessBytes, n.DiskFreeBytes, n.Clients}
		if n.State != "up" || n.Version == "" || slices.Contains(figures, nil) || *n.Keys != 1 {
			return fmt.Errorf("the figures of a node of version %q are wrong", n.Version)
		}
	}
	for _, trouble := range s.Report.Troubles {
		if trouble.Kind != "upgrade-unfinished" && trouble.Kind != "disk-slow" { // The test shares its disk.
			return fmt.Errorf("the status reports %s", trouble.Kind)
		}
	}
	if found := s.Report.OfKind("upgrade-unfinished"); len(found) != 1 || len(found[0].Nodes) != 2 {
		return fmt.Errorf("the notices of the upgrade are %+v", found)
	}
	return nil
}

// checkOneDown expects the command that starts the node, which only the reports of its peers can supply.
func (s *mixedStatus) checkOneDown() error {
	starts := func(step health.Step) bool { return step.Action == health.StartNode && step.Command != "" }
	found := s.Report.OfKind("node-down")
	if len(found) != 1 || !slices.ContainsFunc(found[0].Steps, starts) || s.Report.MayFail != 0 {
		return fmt.Errorf("%d failures are tolerated, and the findings are %+v", s.Report.MayFail, found)
	}
	return nil
}
