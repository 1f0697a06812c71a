package audit

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Options adapt an audit to its cluster.
type Options struct {
	// Operator is the node whose status the operator reads. If that node has no advice, another node is asked.
	Operator int
	// Patience is how long the reported health must contradict the results of GET and SET before the audit fails. It
	// must exceed the time that a node needs to notice a change.
	Patience time.Duration
	// ServiceLimit is how long service may take to return after the last step that changed something.
	ServiceLimit time.Duration
}

// Result shows whether an audit has tested anything.
type Result struct {
	Compared bool     // GET and SET gave stable results, so the reported health was compared with them
	Failing  bool     // GET or SET failed at a running node in that comparison
	Steps    []string // the repairs that were carried out

	SkipsLostMachine bool // the status has advised a repair of a destroyed machine before the step that was taken
}

const (
	roundsMin  = 3 // the number of consecutive checks that must find a contradiction
	roundPause = 250 * time.Millisecond
)

type auditor struct {
	Cluster
	opt    Options
	result Result
}

// observation combines the nodes' health reports with the results of GET and SET at the same time.
type observation struct {
	outcomes
	statements []statement
	isStable   bool // the outcomes were the same before and after, and agree with the statements
}

// Run checks that a cluster with injected faults reports its health truthfully, and that the recommended repairs
// restore service. The faults must persist until c.Repair ends them. The caller repairs any remaining faults
// afterwards.
func Run(c Cluster, opt Options) (Result, error) {
	a := &auditor{Cluster: c, opt: opt}
	seen, err := a.observe()
	if err == nil && seen.isStable {
		a.result.Compared = true
		a.result.Failing = !seen.isServed()
		err = a.followAdvice(seen)
	}
	return a.result, err
}

// observe polls until the nodes' health reports agree with the results of GET and SET (invariants A1 and A2), and then
// checks for split brain (A4). It fails if a contradiction persists.
func (a *auditor) observe() (seen observation, err error) {
	seen.outcomes = try(a)
	begin := a.Now()
	// rounds counts the consecutive contradictions while the results of GET and SET stay the same. If those results
	// keep changing, the loop ends without an error, and seen.isStable is false.
	since, rounds := begin, 0
	for rounds > 0 || a.Now()-begin < 3*a.opt.Patience {
		before := seen.outcomes
		if seen.statements, err = interview(a, before.nodes); err != nil {
			return seen, err
		}
		seen.outcomes = try(a)
		if !seen.equal(before) {
			since, rounds = a.Now(), 0
			continue
		}
		err = contradiction(seen.outcomes, seen.statements)
		if seen.isStable = err == nil; seen.isStable {
			return seen, checkOneCluster(a, seen.outcomes)
		}
		rounds++
		if rounds >= roundsMin && a.Now()-since >= a.opt.Patience {
			return seen, fmt.Errorf("%w%s%v", err, a.history(), seen.outcomes)
		}
		a.Sleep(roundPause)
	}
	return seen, nil
}

// followAdvice repeatedly performs the first repair that the cluster's status recommends, until service returns
// (invariant A3). Later recommendations are ignored, so if the first one changes nothing, service must return without
// help.
func (a *auditor) followAdvice(seen observation) (err error) {
	// Each node can have two faults. In addition, the clients may have set a maxmemory that the data has reached.
	stepsMax := 2*len(seen.nodes) + 1
	for changedAt := a.Now(); ; {
		advice := a.chooseAdvice(seen)
		changed := false
		if seen.isStable && (!seen.isServed() || len(a.result.Steps) == 0) {
			if changed, err = a.carryOut(advice); err != nil {
				return fmt.Errorf("A3: carrying out %v: %w", advice, err)
			}
		}
		switch {
		case changed && len(a.result.Steps) <= stepsMax:
			changedAt = a.Now()
		case seen.isServed():
			return nil
		case changed || a.Now()-changedAt > a.opt.ServiceLimit:
			return fmt.Errorf("A3: service does not return with %v%s%v", advice, a.history(), seen.outcomes)
		default:
			a.Sleep(roundPause)
		}
		if seen, err = a.observe(); err != nil {
			return err
		}
	}
}

// unreachableRemedies lists the repairs to try on every node when no node replies, so that there is no status to take
// advice from.
var unreachableRemedies = []Remedy{Start, Unblock, FixDisk, FixNetwork}

// chooseAdvice returns the first repair that the status at the node Options.Operator recommends or, if it recommends
// none, the status at another node.
func (a *auditor) chooseAdvice(seen observation) advice {
	count := len(seen.statements)
	for i := range count {
		at := (a.opt.Operator + i) % count
		if found, ok := firstStep(seen.nodes, at, seen.statements[at]); ok {
			a.result.SkipsLostMachine = a.result.SkipsLostMachine || found.skipsLostMachine
			return found
		}
	}
	if slices.ContainsFunc(seen.statements, func(s statement) bool { return s.members != nil }) {
		return advice{text: "a status that advises nothing"}
	}
	everyNode := advice{text: "no reply to status", remedies: unreachableRemedies}
	for i := range seen.nodes {
		everyNode.nodes = append(everyNode.nodes, i)
	}
	return everyNode
}

// carryOut applies each remedy of the advice to each of its nodes, and records the repairs that changed something.
func (a *auditor) carryOut(step advice) (changed bool, err error) {
	nodes := a.Nodes()
	var done []string
	for _, i := range step.nodes {
		for _, remedy := range step.remedies {
			if changed, err = a.Repair(i, remedy); err != nil {
				return false, err
			} else if changed {
				done = append(done, string(remedy)+" "+nodes[i].Name)
			}
		}
	}
	if len(done) > 0 {
		a.result.Steps = append(a.result.Steps, strings.Join(done, " and "))
	}
	return len(done) > 0, nil
}

func (a *auditor) history() string {
	if len(a.result.Steps) == 0 {
		return ""
	}
	return fmt.Sprintf(", after the steps %q", a.result.Steps)
}
