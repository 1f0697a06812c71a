package exactmath

import "github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"

// repeats returns the number of iterations for a test: many with TEST_LONG=1, and few otherwise.
func repeats(few, many int) int {
	if testmain.IsLong() {
		return many
	}
	return few
}
