package planted

// inLiveness are mistakes that stop or slow a healthy quorum.
var inLiveness = []row{
	{"stall-slow-member-sets-the-rate", []change{
		{"cluster", "backpressure.throttleModeFor",
			`request.cause == forSnapshot && b.quorumNeeds(request.member)`, `true`},
	}, scenario("TestSlowMemberCostsAtMostHalfOfTheWriteRate/learner", "C28: ")},
	{"stall-leader-keeps-slow-link", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != slowNetwork {`},
	}, scenario("TestWriteRateSurvivesOneNode/always-leader-slow-link", "C28: ")},
	{"stall-leader-keeps-full-disk", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != fullDisk {`},
	}, scenario("TestWriteRateSurvivesOneNode/always-leader-full-disk", "C28: ")},
	{"stall-busy-leader-counts-as-slow", []change{
		{"cluster", "leadership.hasSlowNetwork", `ls.proc.ticks-ls.proc.lastLateTick > pingWindowTicks`, `true`},
	}, scenario("TestBusyLeaderKeepsTheLeadership", "C31: ")},
	{"stall-lagging-node-leads", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != longLag && h != unready {`},
	}, scenario("TestKeysExpireWhileANodeStillAppliesOldEntries", "C30: ")},
	{"stall-late-read-waits-for-timer", []change{
		{"cluster", "Serving.NextReadAt", `g != nil &&`, `false && g != nil &&`},
	}, scenario("TestFirstReadOfAConnectionWaitsForNoTimer", "C28: ")},
	{"stall-long-copy-is-cut-off", []change{
		{"cluster", "backpressure.hasAttemptFor", `< copyAttemptsPerHour`, `< 0`},
	}, test("cluster", "TestThrottlingBeyondTheBudgetAllowsThreeFastCopiesPerHour", "the grants are")},
	{"stall-check-holds-writes", []change{
		{"cluster", "frozenViews.openForCheck", `v.isStateCheck = true`, ``},
	}, scenario("TestFullCacheServesDuringChecks", "C35: ")},
	{"stall-missed-voter-counts-as-broken", []change{
		{"cluster", "leadership.mayBeginHandover", `|| ls.failsToReach(g, ls.id.Number, v)`, `|| false`},
	}, scenario("TestStalledLeaderThatMissesAVoterGivesWay", "C28: ")},
	{"stall-leader-misses-a-member", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h > unreachedVoter {`},
	}, scenario("TestMoveEndsWhileTwoLeadersAreCutApart", "the move is recorded")},
	{"stall-snapshot-waits-for-entry", []change{
		{"cluster", "checkpoints.take", `c.drop()`, `return`},
	}, scenario("TestLeaderDiesInScriptWhileFollowerNeedsSnapshot/memory", "C28: ")},
	{"stall-full-disk-refuses-verdict", []change{
		{"cluster", "writer.refusesProposal", `if !unblocks {`, `if true {`},
	}, scenario("TestScriptThatFillsTheDiskStopsNoReads", "a reply to EVAL")},
	{"stall-state-released-despite-room", []change{
		{"cluster", "snapshotLoader.mustUnloadFor", `knowsLimit &&`, `false && knowsLimit &&`},
	}, scenario("TestSurvivorOfAnUnfinishedSnapshotHasItsKeys", "the survivor serves")},
	{"stall-session-stays-at-slow-node", []change{
		{"resp", "forwardSession.followLeader", `return true`, `return false`},
	}, scenario("TestForwardedSessionFollowsTheLeader", "C28: ")},
	{"stall-session-stays-at-full-node", []change{
		{"resp", "serving.sample", `|| v.progress.OthersHaveRoom`, `|| false`},
	}, scenario("TestForwardedSessionLeavesAFullNode", "to GET")},
	{"stall-read-sees-held-expiry", []change{
		{"resp", "expiryGuard.maySeeExpired", `return meets ||`, `return meets && false ||`},
	}, scenario("TestTimersHideExpiredKeysFromAllReads", "C30: ")},
	{"stall-cache-keeps-held-expiry", []change{
		{"resp", "expiryGuard.IsCached", `return `, `return false && `},
	}, scenario("TestTimersInvalidateCachesOnTime", "C30: ")},
	{"stall-short-timeout-is-held", []change{
		{core, "Call.Block", `opts.DeadlineMs - c.nowMs`, `opts.DeadlineMs`},
	}, scenario("TestTimeoutsAreLateByAtMostATenthOfTheirLength", "C30: ")},
	{"stall-expiry-held-in-upgrade", []change{
		{core, "expiry.mayDelayEntry", `x.mayDelayRemoval() && `, ``},
	}, scenario("TestTimersAreNotHeldDuringAnUpgrade", "C30: ")},
}
