package planted

// inMembers lists deliberate bugs in the removal and the replacement of members.
var inMembers = []row{
	{"members-removal-confirmed-early", []change{
		{"cluster", "roster.checkAwaited", `c.done(ErrStillVotes)`, `c.done(nil)`},
	}, scenario("TestLeavingVoterCompletesAQuorum", "C32: ")},
	{"members-leaving-voter-gets-no-vote", []change{
		{"cluster", "election.muted", `g.n.meta.isGone(`, `g.n.meta.isFormer(`},
	}, scenario("TestLeavingVoterCompletesAQuorum", "C28: ")},
	{"members-status-forgets-the-replaced", []change{
		{"cluster", "Node.leavingStatus", `&& !isListed`, `&& !isListed && false`},
	}, scenario("TestStatusDuringAReplacement", "C33: ")},
}
