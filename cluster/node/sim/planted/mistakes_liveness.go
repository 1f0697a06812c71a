package planted

import "slices"

// A Stall is a mistake that stops or slows a healthy quorum, and the scripted scenario that catches the mistake.
type Stall struct {
	Scenario string // a pattern for go test -run
	Mistake
}

// Stalls are the mistakes against liveness.
var Stalls = []Stall{
	{"TestSlowMemberCostsAtMostHalf/learner", Mistake{"slow-member-sets-the-rate", false, "C28: ", []change{
		{"cluster", "backpressure.grantFor", `d.cause == forSnapshot && b.quorumNeeds(d.member)`, `true`},
	}}},
	{"TestWriteRate/always-leader-slow-link", Mistake{"leader-keeps-slow-link", false, "C28: ", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != slowNetwork {`},
	}}},
	{"TestWriteRate/always-leader-full-disk", Mistake{"leader-keeps-full-disk", false, "C28: ", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h != fullDisk {`},
	}}},
	{"TestLeaderWithNarrowIdle", Mistake{"pings-miss-narrow-link", false, "C28: ", []change{
		{"cluster", "pingTimer.replied", `max(took, t.trailing)`, `took`},
	}}},
	{"TestStalledLeaderThatMisses", Mistake{"missed-voter-counts-as-broken", false, "C28: ", []change{
		{"cluster", "leadership.mayBegin", `|| ls.misses(g, ls.id.Number, v)`, `|| false`},
	}}},
	{"TestMoveEndsWhile", Mistake{"leader-misses-a-member", false, "the move is recorded", []change{
		{"cluster", "handicaps.when", `if condition {`, `if condition && h > missesVoter {`},
	}}},
	{"TestLeaderDiesInScript/memory", Mistake{"snapshot-waits-for-entry", false, "C28: ", []change{
		{"cluster", "checkpoints.take", `c.drop()`, `return`},
	}}},
	{"TestScriptThatFillsTheDisk", Mistake{"full-disk-refuses-verdict", false, "a reply to EVAL", []change{
		{"cluster", "writer.refuses", `if !unblocks {`, `if true {`},
	}}},
	{"TestSurvivorOfAnUnfinished", Mistake{"state-released-despite-room", false, "the survivor serves", []change{
		{"cluster", "group.unloadsFor", `knowsLimit &&`, `false && knowsLimit &&`},
	}}},
	{"TestForwardedSessionFollows", Mistake{"session-stays-at-slow-node", false, "C28: ", []change{
		{"resp", "forwardSession.followLeader", `return true`, `return false`},
	}}},
	{"TestForwardedSessionLeaves", Mistake{"session-stays-at-full-node", false, "to GET", []change{
		{"resp", "serving.sample", `|| v.progress.OthersHaveRoom`, `|| false`},
	}}},
}

// all returns every mistake that Build plants.
func all() []Mistake {
	mistakes := slices.Clone(Mistakes)
	for _, s := range Stalls {
		mistakes = append(mistakes, s.Mistake)
	}
	return mistakes
}
