package exactmath

import "flag"

var long = flag.Bool("long", false, "run the long tests")

// repeats returns how often a test repeats itself: many times with -long.
func repeats(few, many int) int {
	if *long {
		return many
	}
	return few
}
