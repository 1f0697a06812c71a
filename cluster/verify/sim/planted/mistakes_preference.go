package planted

// inPreference are mistakes in the choice of a preferred leader.
var inPreference = []row{
	{"priority-flaps-among-equals", []change{
		{"cluster", "leadership.watchCandidates", `ls.priorityOf(v) > ls.priority`,
			`v != ls.id.Number && ls.priorityOf(v) >= ls.priority`},
		{"cluster", "leadership.higherRankedVoters", `rank.compare(own) <= 0`,
			`rank.compare(own) < 0 || succ.candidates[v] == nil`},
	}, test("cluster", "TestEqualPrioritiesCauseNoLeadershipTransfer", `the leadership of term \d+ moves`)},
	{"priority-loses-to-old-choice", []change{
		{"cluster", "leadership.forgetChoiceAndFailures", `succ.chosenUntil = 0`, ``},
	}, test("cluster", "TestPriorityYieldsToAnOperator", "node 1 does not lead")},
}
