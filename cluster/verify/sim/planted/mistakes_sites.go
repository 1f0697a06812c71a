package planted

// inSites lists deliberate bugs in the rules that keep the votes at one site.
var inSites = []row{
	{"site-standby-is-assigned-a-vote", []change{
		{"cluster/internal/metadata", "State.eligible", `r.Site == active`, `true || r.Site == active`},
	}, scenario("TestLossOfTheStandbyDelaysNoWrite", "C49: ")},
	{"site-standby-is-lent-a-vote", []change{
		{"cluster/internal/voters", "View.mayPassVote", `v.isStandby(from) || v.isStandby(to)`, `false`},
	}, scenario("TestStandbyStandsInForNoVoter", "C49: ")},
	{"site-switchover-trusts-a-silent-site", []change{
		{"cluster/internal/voters", "View.approachTarget", `|| v.isStandby(v.Self)`, ``},
	}, scenario("TestSwitchoverToASilentSiteDelaysNoWrite", "C52: ")},
	{"site-old-voter-stands-in", []change{
		{"cluster/internal/voters", "View.HoldsLentVote", `v.isStandby(number)`, `false`},
	}, scenario("TestSwitchoverEndsWithoutOneNewVoter", "C51: ")},
	{"site-recovery-keeps-the-failed-site", []change{
		{"cluster/internal/metadata", "State.RecoverFrom", `[]uint64{number}`, `append(record.Voters, number)`},
	}, scenario("TestFailedSiteReturnsAsTheStandby", "C49: ")},
	{"site-recovered-shard-names-no-survivor", []change{
		{"cluster/internal/metadata", "State.noteEpoch", `m.followSurvivor(g, op.NodeID)`, ``},
	}, test("cluster", "TestRecoveredShardMovesToTheSiteOfItsSurvivor", "in vain: the site west is active")},
	{"site-recovered-shard-returns-its-votes", []change{
		{"cluster", "reconciler.reconcile", `!g.awaitsSurvivorSite()`, `true`},
	}, test("cluster", "TestRecoveredShardReturnsNoVoteToTheFailedSite", "the failed site has its vote back")},
	{"site-standby-throttles-writes", []change{
		{"cluster", "backpressure.throttleModeFor", `b.g.n.meta.IsStandby(b.g.id, request.member)`, `false`},
	}, scenario("TestSlowStandbyThrottlesNoWrite", "C52: ")},
	{"site-distant-learner-never-catches-up", []change{
		{"cluster", "reconciler.endToReach", `min(rc.recentEnds[0], last)`, `last`},
	}, scenario("TestSwitchoverEndsUnderFullLoad", "C51: ")},
	{"site-move-ignores-a-lagging-standby", []change{
		{"cluster", "Node.EnoughHave", `progress[r.Number].Match < index`, `false`},
	}, test("cluster", "TestMoveWaitsForTheStandbyOfItsTarget", "a database that a standby node lacks")},
}
