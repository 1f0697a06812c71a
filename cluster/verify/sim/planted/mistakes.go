package planted

import "slices"

// Mistake describes a deliberate bug.
type Mistake struct {
	Name   string // the value of PLANT_MISTAKE that activates the bug
	Caught string // pattern that the expected failure message must match
}

// Mistakes lists all deliberate bugs.
var Mistakes = describe(rows)

func describe(rows []row) (mistakes []Mistake) {
	for _, r := range rows {
		mistakes = append(mistakes, Mistake{Name: r.name, Caught: r.caughtBy.failure})
	}
	return mistakes
}

// rows defines the mistakes, with one file for each package or topic.
var rows = slices.Concat(inCluster, inNode, inEngine, inVectors, inResp, inStatus, inPreference, inUsers, inVotes,
	inPods, inRecovery, inLiveness, inPostponing, inStopPermission, inMembers, inQueues, inFlow, inBootstrap,
	inSites,
	inConsensus, inCaches, inShards, inArchives, inExpiry)

type row struct {
	name     string
	changes  []change
	caughtBy catcher
}

// change replaces a fragment of a function's source with faulty code. The fragment must occur exactly once in the
// function; white space may differ.
type change struct {
	dir, function string
	text, mistake string
}

// catcher is a test that passes without a mistake, and fails with the mistake.
type catcher struct {
	dir     string
	test    string // the full name of a test or subtest
	failure string // a pattern for the test's output, which rules out a failure for an unrelated reason
	isSlow  bool   // the test runs in the slow tier instead of the default tier
	flags   []string
}

// simulator is the directory of the package with the scenarios and hunts.
const simulator = "cluster/verify/sim"

// test names a test of the default tier.
func test(dir, name, failure string) catcher {
	return catcher{dir: dir, test: name, failure: failure}
}

// slowTest names a test that the default tier skips.
func slowTest(dir, name, failure string) catcher {
	return catcher{dir: dir, test: name, failure: failure, isSlow: true}
}

// seededTest names a test that would otherwise take the seed of its input from the clock.
func seededTest(dir, name, failure string) catcher {
	return catcher{dir: dir, test: name, failure: failure, flags: []string{"-seed=1"}}
}

// scenario names a scripted run of the simulator. The pattern applies to the failed check, and not to the trace.
func scenario(name, failure string) catcher {
	return slowTest(simulator, name, "scenario failed: .*("+failure+")")
}
