package planted

import "slices"

// Mistake is a deliberate bug that the simulator must find within minutes, from each of three starting seeds.
type Mistake struct {
	// Name selects the runs: "everysec-..." is looked for in that mode, "disaster-..." in runs with a disaster, and
	// "...audit-..." in audited runs. "priority-..." is looked for in runs with leader priorities, and
	// "recovery-..." in the runs of TestRecoveries. "pods-..." is looked for in the runs of TestPods.
	Name    string
	Seed1   bool   // the run with seed 1 already detects the mistake
	Caught  string // pattern that the expected failure message must match
	changes []change
}

// Focus restricts simulator runs to one kind of fault and one cluster size, so that a mistake is found much sooner.
type Focus struct {
	Fault string // the only kind of fault
	Nodes int    // cluster size; 0 lets the seed decide
}

// Focuses maps the name of each mistake that needs a rare coincidence to the kind of run that finds it quickly.
var Focuses = map[string]Focus{
	"read-without-quorum":        {"pause the leader, cut it off, and resume it", 5},
	"read-confirms-later-rounds": {"pause the leader, cut it off, and resume it", 3},
	"command-needs-no-verdict":   {"kill scripts", 3},
}

// change replaces a fragment of a function's source with faulty code. The fragment must occur exactly once in the
// function; white space may differ.
type change struct {
	dir, function string
	text, mistake string
}

// Mistakes lists all deliberate bugs. They are defined in one file for each package or topic.
var Mistakes = slices.Concat(inCluster, inNode, inEngine, inVectors, inResp, inStatus, inPreference, inUsers,
	inPods, inRecovery, inLiveness, inPostponing, inStopPermission, inMembers, inQueues)
