package planted

import "slices"

// Mistake is one that the simulator finds within minutes, from each of three
// first seeds.
type Mistake struct {
	// Name selects the runs: "everysec-..." is looked for in that mode, "disaster-..." in runs with a disaster, and
	// "...audit-..." in audited runs. "priority-..." is looked for in runs with leader priorities, and
	// "recovery-..." in the runs of TestRecoveries. "pods-..." is looked for in the runs of TestPods.
	Name    string
	Seed1   bool   // seed 1 shows it
	Caught  string // matches what the check that is there for it says
	changes []change
}

// Focus is a kind of run in which a mistake shows much sooner than in runs with all faults.
type Focus struct {
	Fault string // the only kind of fault
	Nodes int    // 0: the seed decides
}

// Focuses are those of the mistakes that need a rare coincidence, by the mistakes' names.
var Focuses = map[string]Focus{
	"read-without-quorum":      {"pause the leader, cut it off, and resume it", 5},
	"command-needs-no-verdict": {"kill scripts", 3},
}

// change replaces a text of a function, which must stand there once; white space may
// differ. A mistake changes a function once.
type change struct {
	dir, function string
	text, mistake string
}

// Mistakes are all that can be planted. Each package has a file with those in its code.
var Mistakes = slices.Concat(inCluster, inNode, inEngine, inVectors, inResp, inStatus, inPreference, inUsers,
	inPods, inRecovery, inLiveness, inStopPermission)
