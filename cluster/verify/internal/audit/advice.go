package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/health"
)

// advice is a repair step that "foxtail status" recommends, translated into remedies and the test nodes to apply them
// to.
type advice struct {
	text     string
	nodes    []int
	remedies []Remedy

	skipsLostMachine bool // an earlier step concerns only destroyed machines
}

func (a advice) String() string { return a.text }

// remedies maps each action that "foxtail status" can recommend to the repairs that the test performs. Actions that
// change nothing, such as inspect and wait, are not listed.
var remedies = map[health.Action][]Remedy{
	health.StartNode:      {Start},
	health.RejoinNode:     {Rejoin},
	health.RefillNode:     {Rejoin},
	health.CheckNetwork:   {FixNetwork},
	health.CheckDisk:      {FixDisk},
	health.FreeDisk:       {FreeDisk},
	health.RaiseMaxmemory: {RaiseMemory},
	health.Recover:        {Recover},
	// Peers cannot tell why a node is silent, so this step sends the operator to its machine.
	health.CheckProcess: {Unblock, FixDisk, FixNetwork},
}

// firstStep returns the first step that a node's status advises.
//
// The record of an earlier data loss is passed over if the status knows of no outage. An operator would acknowledge the
// loss and read on, but the audit must leave the record in place for the checks at the end of the run.
func firstStep(nodes []Node, asked int, s statement) (advice, bool) {
	// An operator cannot repair a destroyed machine. So if the first step of a reported problem names only destroyed
	// machines, the audit follows the advice for the next problem.
	concernsLostMachine := func(step health.Step) bool {
		isNamed := func(member health.Node) bool { return slices.Contains(step.Nodes, member.ID) }
		return slices.ContainsFunc(s.members, isNamed) && len(nodesOf(step, nodes, asked, s)) == 0
	}
	i := slices.IndexFunc(s.report.Troubles, func(t health.Trouble) bool {
		if t.Kind == "directive-differs" { // This notice follows every CONFIG SET, and explains no failure.
			return false
		}
		hasUsableStep := len(t.Steps) > 0 && !concernsLostMachine(t.Steps[0])
		return hasUsableStep && (t.Kind != "data-lost" || len(s.report.Outages) > 0)
	})
	if i < 0 {
		return advice{}, false
	}
	trouble := s.report.Troubles[i]
	step := trouble.Steps[0]
	a := advice{
		text: fmt.Sprintf("the first step at %s (%s: %s: %q)", nodes[asked].Name, trouble.Kind, step.Action, step.Text),

		remedies: remedies[step.Action],
		nodes:    nodesOf(step, nodes, asked, s),

		skipsLostMachine: slices.ContainsFunc(s.report.Troubles[:i], func(t health.Trouble) bool {
			return len(t.Steps) > 0 && concernsLostMachine(t.Steps[0])
		}),
	}
	if len(step.Nodes) > 0 {
		return a, true
	}
	// The step is for any node, or its text has the addresses of nodes whose IDs are not known.
	for node, n := range nodes {
		if strings.Contains(step.Text, n.Address) {
			a.nodes = append(a.nodes, node)
		}
	}
	if len(a.nodes) == 0 {
		a.nodes = []int{asked}
	}
	return a, true
}

// nodesOf returns the indexes of the existing nodes that a step in the statement s names by their IDs.
func nodesOf(step health.Step, nodes []Node, asked int, s statement) (named []int) {
	for k := range s.members {
		node := indexOf(nodes, asked, &s.members[k])
		if node >= 0 && slices.Contains(step.Nodes, s.members[k].ID) {
			named = append(named, node)
		}
	}
	return named
}
