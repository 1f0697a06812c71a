package planted

// inPreference are mistakes in the choice of a preferred leader.
var inPreference = []Mistake{
	{"priority-flaps-among-equals", false, "C24: ", []change{
		{"cluster", "leadership.watchCandidates", `ls.priorityOf(v) > ls.priority`,
			`v != ls.id.Number && ls.priorityOf(v) >= ls.priority`},
		{"cluster", "leadership.fittest", `rank.compare(own) <= 0`, `rank.compare(own) < 0 || c.candidates[v] == nil`},
	}},
	{"priority-loses-to-old-choice", true, "C24: the highest priority", []change{
		{"cluster", "leadership.startOver", `c.chosenUntil = 0`, ``},
	}},
}
