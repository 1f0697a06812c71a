package planted

// inPreference are mistakes in the choice of a preferred leader.
var inPreference = []Mistake{
	{"priority-flaps-among-equals", false, "C24: ", []change{
		{"cluster", "preference.watchCandidates", `pf.priorityOf(v) > pf.priority`,
			`v != pf.id.Number && pf.priorityOf(v) >= pf.priority`},
	}},
	{"priority-loses-to-old-choice", true, "C24: the highest priority", []change{
		{"cluster", "preference.startOver", `c.backoffs, c.chosenUntil = nil, 0`, `c.backoffs = nil`},
	}},
}
