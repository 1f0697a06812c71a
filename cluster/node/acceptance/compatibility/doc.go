// Package compatibility tests that Go programs written against a released version still compile. It compares the
// exported API of each package outside internal directories with each released commit, by golang.org/x/exp/apidiff:
//
//	go test -tags integration ./cluster/node/acceptance/compatibility
//
// The test needs git's history. It type-checks the declarations of each version, and builds none of them. A type may
// move to another package, or get another name, if an alias keeps the old name.
//
// Versions 0.2 to 0.4 were released without this check, and broke parts of the API of their predecessors.
// testdata/broken.txt lists the names that remain broken, grouped by reason. The test rejects a line for a name that
// was intact in version 0.4. Restored names are in files called deprecated.go.
//
// # New names
//
// A name that other modules can reach must stay for ever, so a test of the default run keeps the API from growing by
// accident. testdata/api_released.txt lists the reachable names of the last release, including the fields and methods
// behind aliases, and testdata/api_added.txt lists the names that are new since then. This command rewrites both:
//
//	go test ./cluster/node/acceptance/compatibility -update
//
// Read the diff of api_added.txt, because an alias or a signature publishes all exported members of an internal type.
//
// The package has no other code.
package compatibility
