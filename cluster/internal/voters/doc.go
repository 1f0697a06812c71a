// Package voters decides which members of a Raft group vote. The package has no state, clock or network: a View holds
// all that a decision depends on, so a test can try every small cluster.
//
// The cluster metadata names the desired voters. A leader builds a View once per tick, and takes at most one step
// toward those voters (step.go). While a desired voter is absent, a learner votes in its place (loans.go). Each step
// can be repeated after a crash or by another leader. Package cluster states the invariants I17 and V4.
package voters
