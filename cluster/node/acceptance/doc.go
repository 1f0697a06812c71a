// Package acceptance tests the built binary from outside: real processes, real
// files, real faults. It has no code of its own. Histories of what clients saw
// are proven linearizable, and a ledger of what was acknowledged is read back.
//
//	go test ./cluster/node/acceptance              each fault once or twice
//	go test ./cluster/node/acceptance -thorough    a few rounds of each, as in CI; needs a quiet machine
//	go test ./cluster/node/acceptance -long        as many as a release takes
//
// Tests that need go-redis, rueidis or a browser compile only with -tags integration.
//
// A test that injects no fault joins TestHealthyCluster. Each test must pass on a busy machine: it waits for states,
// and retries steps that have a time limit.
package acceptance
