package planted

// inLiveness are mistakes that stop or slow a healthy quorum. A scripted scenario catches each of them
// (scenario_planted_test.go of package sim).
var inLiveness = []Mistake{
	{"stall-slow-member-sets-the-rate", true, "C28: ", []change{
		{"cluster", "backpressure.grantFor", `d.cause == forSnapshot && b.quorumNeeds(d.member)`, `true`},
	}},
	{"stall-leader-keeps-slow-link", true, "C28: ", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != slowNetwork {`},
	}},
	{"stall-leader-keeps-full-disk", true, "C28: ", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != fullDisk {`},
	}},
	{"stall-busy-leader-counts-as-slow", true, "C31: ", []change{
		{"cluster", "leadership.hasSlowNetwork", `ls.proc.ticks-ls.proc.lateAt > pingWindowTicks`, `true`},
	}},
	{"stall-lagging-node-leads", true, "C30: ", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != longLag && h != unready {`},
	}},
	{"stall-late-read-waits-for-timer", true, "C28: ", []change{
		{"cluster", "Serving.NextReadAt", `g != nil &&`, `false && g != nil &&`},
	}},
	{"stall-long-copy-is-cut-off", true, "C28: ", []change{
		{"cluster", "backpressure.hasAttemptFor", `< attemptsPerHour`, `< 0`},
	}},
	{"stall-missed-voter-counts-as-broken", true, "C28: ", []change{
		{"cluster", "leadership.mayBegin", `|| ls.misses(g, ls.id.Number, v)`, `|| false`},
	}},
	{"stall-leader-misses-a-member", true, "the move is recorded", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h > missesVoter {`},
	}},
	{"stall-snapshot-waits-for-entry", true, "C28: ", []change{
		{"cluster", "checkpoints.take", `c.drop()`, `return`},
	}},
	{"stall-full-disk-refuses-verdict", true, "a reply to EVAL", []change{
		{"cluster", "writer.refuses", `if !unblocks {`, `if true {`},
	}},
	{"stall-state-released-despite-room", true, "the survivor serves", []change{
		{"cluster", "snapshotLoader.unloadsFor", `knowsLimit &&`, `false && knowsLimit &&`},
	}},
	{"stall-session-stays-at-slow-node", true, "C28: ", []change{
		{"resp", "forwardSession.followLeader", `return true`, `return false`},
	}},
	{"stall-session-stays-at-full-node", true, "to GET", []change{
		{"resp", "serving.sample", `|| v.progress.OthersHaveRoom`, `|| false`},
	}},
	{"stall-read-sees-held-expiry", true, "C30: ", []change{
		{"resp", "expiryGuard.meets", `return meets ||`, `return meets && false ||`},
	}},
	{"stall-cache-keeps-held-expiry", true, "C30: ", []change{
		{"resp", "expiryGuard.IsCached", `return `, `return false && `},
	}},
	{"stall-short-timeout-is-held", true, "C30: ", []change{
		{core, "Call.Block", `want.DeadlineMs - c.nowMs`, `want.DeadlineMs`},
	}},
	{"stall-expiry-held-in-upgrade", true, "C30: ", []change{
		{core, "expiry.mayHold", `x.isPaced() && `, ``},
	}},
}
