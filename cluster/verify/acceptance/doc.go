// Package acceptance tests the built binary from outside, with real processes, files and faults. It contains only
// tests. They check that client histories are linearizable, and that every acknowledged write can be read back.
//
//	go test ./cluster/verify/acceptance                   the basic faults, once or twice each
//	TEST_LONG=1 go test ./cluster/verify/acceptance       all tests, with a few rounds of each; needs a quiet machine
//	TEST_LONG=soak go test ./cluster/verify/acceptance    as many rounds as a release takes
//
// Tests that need go-redis, rueidis or a browser compile only with -tags integration.
//
// A test that injects no fault joins TestHealthyCluster. Each test waits for states, so that it passes on a busy
// machine. Limits on wall-clock time apply only where judgesTime says so.
package acceptance
