package planted

var inNode = []row{
	// Deliberate bugs in the handling of proposals.
	{"session-unknown-as-failed", []change{
		{"cluster/node", "sessionError", `return resp.ErrUncertain`, `return resp.ErrDropped`},
	}, scenario("TestLeaderThatIsCutOffReportsAnUnknownOutcomeAndIsUnready", "want an unknown outcome")},

	// Deliberate bugs in sharding.
	{"part-lacks-transactions", []change{
		{"cluster/node/internal/replicaof", "stream.isForOthers", `from.Move != 0 && (`,
			`from.Move != 0 && (from.Into >= engine.PartsFrom && s.inside || `},
	}, test("cluster/node/internal/replicaof", "TestEachWriteBelongsToOneMovingSlotRange", "reaches 0 parts")},

	// Deliberate bugs in the migration from Redis.
	{"cutover-ignores-a-failover", []change{
		{"resp", "SourceRole.Failover", `r.Upstream == r.First`, `true`},
	}, test("resp", "TestCutoverIsRefusedOnlyAfterAFailoverOfTheCurrentSource", `got ""`)},

	// Deliberate bugs in the replicated state machine.
	{"restore-ignored", []change{
		{"cluster/node", "machine.replaceEngine", `m.engine = e`, `if m.opening { m.engine = e }`},
		{"cluster/verify/sim", "machine.Restore", `take()`, `_ = take`},
	}, scenario("TestSurvivorOfAnUnfinishedSnapshotHasItsKeys", `entry \d+ is \(term|the state of node`)},
	{"read-while-suspended", []change{
		{"cluster/node", "machine.readsReady", `if m.isBehind() {`, `if false {`},
		{"resp", "Conn.advanceRead", `if s.busy.suspended {`, `if false {`},
	}, test("resp", "TestReadThatIsConfirmedDuringAnEntryWaitsForItsEnd", "half-applied entry: .*half")},

	// Deliberate bugs in the order of a turn.
	{"build-without-rest", []change{
		{"cluster/node", "machine.continueBuild", `if m.wasSuspended {`, `if false {`},
	}, test("cluster/node", "TestIndexBuildRestsAfterASuspendedSlice", "the next slice began in the same turn")},
	{"held-requests-run-last", []change{
		{"cluster/node", "Core.catchUp", `if !c.machine.isBehind() {`, `if false {`},
	}, test("cluster/node", "TestHeldRequestRunsBeforeTheNextSlowEntry", "GET has waited for 5 entries")},
}
