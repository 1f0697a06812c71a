package planted

// inMembers lists deliberate bugs in the removal and the replacement of members. A scripted scenario catches each.
var inMembers = []Mistake{
	{"members-removal-confirmed-early", true, "C32: ", []change{
		{"cluster", "roster.checkAwaited", `c.done(ErrStillVotes)`, `c.done(nil)`},
	}},
	{"members-leaving-voter-gets-no-vote", true, "C28: ", []change{
		{"cluster", "election.muted", `g.n.meta.isGone(`, `g.n.meta.isFormer(`},
	}},
	{"members-status-forgets-the-replaced", true, "C33: ", []change{
		{"cluster", "Node.leavingStatus", `&& !isListed`, `&& !isListed && false`},
	}},
}
