package value

import "github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"

// repeats returns how often a test repeats itself: many times in the slow tier.
func repeats(few, many int) int {
	if testmain.IsLong() {
		return many
	}
	return few
}
