package sim

import (
	"maps"
	"slices"
)

// Shrink minimizes a failed run. It skips ever smaller groups of faults, and keeps each omission after which the run
// still fails. After at most the given number of runs, it returns the last failing options and their result.
func Shrink(opt Options, failed Result, runs int) (Options, Result) {
	skip := maps.Clone(opt.Skip)
	if skip == nil {
		skip = map[int]bool{}
	}

	var left []int
	for id := 1; id <= failed.FaultsMax; id++ {
		if !skip[id] {
			left = append(left, id)
		}
	}

	for part := max(len(left)/2, 1); len(left) > 0; part = max(part/2, 1) {
		fewer := false
		// If the run passes without left[from:to], those faults stay and from advances. Otherwise they are removed, and
		// the next group takes their position.
		for from := 0; from < len(left); {
			to := min(from+part, len(left))
			try := opt
			try.Skip = maps.Clone(skip)
			for _, id := range left[from:to] {
				try.Skip[id] = true
			}

			runs--
			if runs < 0 {
				return opt, failed
			}
			res := Run(try)
			if res.Err == nil {
				from = to
				continue
			}

			// skipping a long fault makes time for new faults
			for id := failed.FaultsMax + 1; id <= res.FaultsMax; id++ {
				if !try.Skip[id] && !slices.Contains(left, id) {
					left = append(left, id)
				}
			}

			opt = try
			failed = res
			skip = try.Skip
			fewer = true
			left = append(left[:from:from], left[to:]...)
		}

		if part == 1 && !fewer {
			break
		}
	}
	return opt, failed
}
