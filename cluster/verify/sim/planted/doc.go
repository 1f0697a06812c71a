// Package planted builds programs with a deliberate bug (a planted mistake), to prove that the tests, the simulator
// and the torture command detect that bug.
//
// The production code contains none of these bugs. A row in mistakes_*.go names a function, a fragment of its source,
// and a faulty replacement. Build copies the source files, gives each such function an alternative body for each
// mistake, and compiles the copies in place of the originals (go build -overlay). The environment variable
// PLANT_MISTAKE then selects the one mistake that is active, so each package is compiled only once.
//
// Each row also names one deterministic test, and the message with which that test must fail. Choose a test that sets
// up the situation on purpose, or write one in virtual time. A random run of a cluster does not qualify, because every
// change of the code changes the events of a seed. Random runs are only used for the hunts (hunts_test.go), which prove
// that each check of the simulator can fire.
//
// If a change of the code removes the fragment or the test that a row quotes, a test of the default tier names the
// row. Adapt the row, and check that the mistake is still caught:
//
//	TEST_LONG=1 go test ./cluster/verify/sim/planted -v -run /follower-read
package planted
