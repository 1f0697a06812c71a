package torture_test

func init() {
	visible = append(visible, []struct{ mistake, says, args string }{
		{"transaction-in-part", `L9: `, "--time 10s --faults kill-follower"},
		{"read-before-write", `L9: `, "--time 10s --faults kill-follower"},
		{"watch-misses-lists", `L9: `, "--time 10s --faults kill-follower"},
		{"transaction-runs-again", `L9: `, "--faults kill-leader,pause-leader"},
	}...)
}
