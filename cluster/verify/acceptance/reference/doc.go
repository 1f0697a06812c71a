// Package reference generates the reference pages of the manual from the code: commands.md, configuration.md, cli.md,
// metrics.md and errors.md in docs/reference. Its tests fail when a committed page is out of date. This command
// rewrites the pages:
//
//	go test ./cluster/verify/acceptance/reference -update
//
// The package has only tests, so that the generators are not part of the program.
package reference
