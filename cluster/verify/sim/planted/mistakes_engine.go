package planted

// core is the directory of the package that applies log entries.
const core = "engine/internal/core"

var inEngine = []row{
	// Deliberate bugs in sharding.
	{"old-owner-writes", []change{
		{core, "shardMoves.giveUpOwnership", `m.data.ownership.recordMove(db, false, moveNumber, len(m.data.dbs))`,
			`m.data.ownership.recordMove(db, true, moveNumber, len(m.data.dbs))`},
	}, test(core, "TestCommandsOnUnownedDatabaseHaveNoEffect", "here true")},
	{"old-owner-reads", []change{
		{core, "Engine.View", `if e.data.ownership.isSharded() {`, `if false {`},
	}, test(core, "TestCommandsOnUnownedDatabaseHaveNoEffect", `GET a .*\s+got .*\s+want -TRYAGAIN`)},
	{"detach-adopts-old-copy", []change{
		{core, "Engine.Detach", `e.moves.deleteUnownedDB(number)`, `_ = number`},
	}, scenario("TestWholeDatabaseIsReadAndCopiedWhilePartsMove", "C36: .* but its copy has")},
	{"handover-is-unreported", []change{
		{core, "Engine.Handover", `return e.moves.handover()`, `return 0, 0, false`},
	}, scenario("TestWholeDatabaseIsReadAndCopiedWhilePartsMove", "C36: .* in the copy of no shard")},
	{"cut-leaves-key", []change{
		{core, "dataset.moveKeysToParts", `if ds.dbs[0].len() > 0 {`, `if ds.dbs[0].len() > 1 {`},
	}, test(core, "TestPartitioningMovesTheLastKey", "got :2")},

	// Deliberate bugs in expiry.
	{"emptied-key-exists", []change{
		{core, "isAbsent", ` || value.AllDue(rec, nowMs)`, ``},
	}, test(core, "TestEmptiedKeyIsAbsentFromItsFeatureLevelOn", "RENAME k live after")},

	// Deliberate bugs in search indexes.
	{"aggregation-walks-expired-keys", []change{
		{core, "searchRun.walkKeysWithPrefix", ` || isAbsent(rec, s.c.e.entry.clockMs)`, ``},
	}, test(core, "TestAggregationOmitsExpiredKeysThatAreStillStored", "FT.AGGREGATE")},
	{"index-misses-expiry", []change{
		{core, "events.notifyObservers", `NotifyRead|NotifyFlush`, `NotifyRead|NotifyFlush|NotifyExpired`},
	}, test(core, "TestHsetRemovesExpiredFieldsFromIndex", `got \*1 :2\s+want \*1 :1`)},
	{"index-half-built", []change{
		{core, "completeIndex", `!ix.buildOneSlice(def, numbers)`, `false`},
	}, test(core, "TestQueryWaitsForItsIndex", "a query does not wait")},
	{"index-empty-after-snapshot", []change{
		{core, "restore", `e.events.recomputeObservers()`,
			`e.events.recomputeObservers(); e.indexes.ofKeyspace(0).isSwept = true`},
	}, test(core, "TestIndexesAreBuiltAfterRestore", "has .Documents:0")},
	{"index-lost-in-move", []change{
		{core, "catalogCopies.pack", `yield(packCatalog(cat))`, `yield(packCatalog(nil))`},
	}, seededTest(core, "TestIndexesMoveWithTheirDatabase", "Index not found")},
	{"relay-skips-shard", []change{
		{core, "relay.visit", `isLast: r.remainingParts&^owned == 0`, `isLast: true`},
	}, seededTest(core, "TestShardedSearchMatchesSingleEngine", "One shard replies")},
	{"group-misses-row", []change{
		{"engine/internal/aggregate", "Run.Add", `r.collector.add(row)`,
			`if r.passed != 3 || r.p.stages[0].grouping == nil { r.collector.add(row) }`},
	}, seededTest(core, "TestShardedAggregationsMatchSingleShard", "(?s)GROUPBY.*One shard replies")},
	{"aggregation-forgets-shards", []change{
		{"engine/internal/commands/aggregation", "aggregation.restore", `len(a.state.run) == 0`, `true`},
	}, seededTest(core, "TestShardedAggregationsMatchSingleShard", "One shard replies")},

	// Deliberate bugs in rolling upgrades.
	{"level-of-the-program", []change{
		{core, "currentEntry.lookupCommand", `cmd.sinceLevel <= en.level`, `cmd.sinceLevel <= en.levelMax`},
	}, test(core, "TestNewCommandRequiresItsFeatureLevel", `want "-ERR Unknown Redis command`)},

	// Deliberate bugs in replication from a Redis primary (REPLICAOF).
	{"source-applied-again", []change{
		{core, "Following.isAt", `offset == f.Offset &&`, ``},
	}, test(core, "TestNewReplicationIDAppliesOnlyAtItsOffset", "after a new ID for offset")},

	// Deliberate bugs in change streams.
	{"expiry-unrecorded", []change{
		{core, "Engine.runTimedWork", `e.changeStreams.appendQueued()`, ``},
	}, test(core, "TestExpiryInAnEmptyEntryIsRecorded", "want the expiry")},
	{"recording-forgotten", []change{
		{core, "changeStreams.restore",
			`cs.data.dbs[db].changeStreams = append(cs.data.dbs[db].changeStreams, readChangeStream(&d))`,
			`readChangeStream(&d)`},
	}, seededTest(core, "TestChangeStreamConsumerMirrorsDatabase", `with the entries \[\]`)},
	{"trimmed-unnoticed", []change{
		{core, "changeStreams.trim", `cs.noteTrimmed(db, i, t.Last, countSteps)`, ``},
	}, slowTest(core, "TestChangeStreamIsBounded", "reading what was trimmed away")},
	{"everysec-gap-unheard", []change{
		{core, "changeStreams.applyGap", `for db := range cs.data.dbs {`, `for db := range cs.data.dbs[:0] {`},
		{core, "changeStreams.canResumeAt", `return found`, `return found || true`},
	}, test(core, "TestChangeStreamPositionsInLostHistoryReportLoss", "reading on after")},

	// Deliberate bugs in eviction.
	{"evicts-any-key", []change{
		{"engine/internal/eviction", "eachCandidate", `onlyExpiring := p.Volatile`, `onlyExpiring := false`},
	}, test(core, "TestEvictionKeepsHotKeys", "a key without a deadline is gone")},

	// Deliberate bugs in locks.
	{"token-by-clock", []change{
		{core, "Call.newToken", `max(l.lastToken+1, uint64`, `max(0, uint64`},
	}, test(core, "TestFencingTokensIncreaseWithAnyClock", `token \d+ after \d+`)},
	{"expired-lock-wakes-nobody", []change{
		{core, "expiry.noteExpired", `x.blocked.len() > 0`, `false`},
	}, test(core, "TestLockIsFair", "is not served")},
	{"tokens-stay-at-shard", []change{
		{core, "locks.pack", `if l.lastToken == 0 {`, `if true {`},
	}, test(core, "TestLocksMoveWithTheirDatabase", `token \d+ after \d+`)},
	{"evicts-from-noeviction-database", []change{
		{core, "evictor.Permitted", `ev.groupOf(db) != p.Group`, `ev.groupOf(db) != p.Group && p.Group != sharedGroup`},
		{core, "dbRule.forbidsEvicting", `p != nil &&`, `false &&`},
	}, test(core, "TestLargestGroupGivesWayInAFullShard", "the queue has")},
	{"evicts-locks", []change{
		{core, "locks.isHeldLock", `if !l.issued.WasUsed() || l.issued.Len() == 0 {`, `if true {`},
	}, test(core, "TestEvictionSparesLocks", "leaves :0")},

	// Deliberate bugs in the replicated state machine.
	{"snapshot-drops-key", []change{
		{core, "blockWriter.writeDatabase", `uint64(space.Len()))
			b.writeBlock(blockDatabase, space.AppendDeletions(head), nil)
			space.Each(func(rec keyspace.Record) bool {`, `uint64(max(1, space.Len())-1))
			b.writeBlock(blockDatabase, space.AppendDeletions(head), nil)
			drop := space.Len() > 0
			space.Each(func(rec keyspace.Record) bool { if drop { drop = false; return true }`},
	}, test(core, "TestRestoreKeepsEverything", `restored \d+ bytes, want`)},
	{"multi-torn", []change{
		{core, "Engine.execAll", `for i, q := range queued {`, `for i, q := range queued {
			if i > 0 && e.entry.index%4 == 0 { reply.OK(); continue }`},
	}, test(core, "TestTransactionWritesAllItsKeys", "LLEN b")},
	{"watch-aba", []change{
		{core, "Call.SetEncoded", `o.Immutable =`,
			`if _, there := c.Lookup(key); !there { o.Version = 1 }; o.Immutable =`},
	}, test(core, "TestExecAbortsWhenWatchedKeyChanges", "EXEC after SET b 1")},
	{"killed-script-stays", []change{
		{core, "savedDatabase.rollback", `isIndexed := ix.catalogOf(d.number).len() > 0`,
			`if d.space != nil { return }; isIndexed := false`},
	}, test(core, "TestKilledScriptIsRolledBack", "has changed the state")},
	{"killed-command-stays", []change{
		{core, "meter.rollBackCommand", `e.rollBackTo(w.savepoint)`, ``},
	}, test(core, "TestLongCommandResultIsIndependentOfVerdictTiming", "write killed: the state differs")},
	{"command-needs-no-verdict", []change{
		{core, "meter.awaitVerdict", `m.longScripts.askVerdict(w.id, true); v != Keep`,
			`m.longScripts.askVerdict(w.id, false); v != Keep && v != Undecided`},
	}, test(core, "TestLongCommandResultIsIndependentOfVerdictTiming", "the state differs when the verdict")},
	{"memory-by-own-limit", []change{
		{core, "memory.checkAdmission", `full := used > limit.Bytes`,
			`full := m.ownLimit.Bytes > 0 && m.accountedBytes() > m.ownLimit.Bytes`},
	}, test(core, "TestMemoryLimitIsEnforcedWithinAnEntry", "3 keys, want 2")},
	{"waits-dropped", []change{
		{core, "Engine.beginEntry", `e.blocked.markAllAbsent(e.entry.clockMs)`,
			`e.blocked = blockedCalls{lastID: e.blocked.lastID, entry: &e.entry}`},
	}, test(core, "TestNewTermKeepsBlockedCallsOfLiveNodes", `was answered "", want`)},

	// Deliberate bugs in the estimated size of search indexes.
	{"partial-index-admits-write", []change{
		{core, "memory.estimatedUpTo", `ix.definitionBytes() + ix.estimate.bytes()`, `ix.bytes()`},
	}, scenario("TestNodeWithUnbuiltIndexesReachesTheSameState", "is not that of node")},
	{"restart-forgets-index-size", []change{
		{core, "sizeEstimate.restore", `s.adopt(readSizeReport(d.uint))`, `readSizeReport(d.uint)`},
	}, scenario("TestNodeWithUnbuiltIndexesReachesTheSameState", "is not that of node")},
	{"killed-script-stays-in-estimate", []change{
		{core, "indexes.restoreEstimate", `ix.estimate = saved`, ``},
	}, test(core, "TestKilledScriptLeavesNoTraceInTheEstimate", "depends on the time of the verdict")},
	{"outdated-index-size-counts", []change{
		{core, "sizeEstimate.adopt", `report.measuredAt.epoch == s.currentMark.epoch`, `true`},
		// A node evaluates no precondition, so the test must see the wrong reply that a client would get.
		{core, "sizeEstimate.grownSince", `mark.epoch == s.currentMark.epoch`, `true`},
	}, slowTest(core, "TestLimitHoldsAfterIndexesGrow", "above the limit, a write gets")},

	// Deliberate bugs in the ONCE command.
	{"once-runs-again", []change{
		{core, "onceRun.beginCall", `case !found:`, `case !found || true:`},
	}, test(core, "TestOnceGivesTheFirstReply", `INCR a\s+got ":2"`)},
	{"belongings-stay-behind", []change{
		{core, "ReadBelongings", `if move == 0 ||`, `if true ||`},
	}, test(core, "TestOnceRepliesMoveWithTheirDatabase", "a command has run twice")},

	// Deliberate bugs in multi-key or list operations, which only the transaction checker finds.
	{"transaction-in-part", []change{
		{core, "Engine.execAll", `e.execute(q.DB, q.Args, reply, true)`, `e.execute(q.DB, q.Args, reply, true)
			if first := queued[0].Args; e.entry.index%4 == 0 && string(q.Args[0]) == "RPUSH" &&
				len(first) > 1 && string(first[1]) != string(q.Args[1]) {
				e.execute(q.DB, [][]byte{[]byte("RPOP"), q.Args[1]}, Discard, true)
			}`},
	}, test(core, "TestTransactionWritesAllItsKeys", "LLEN b")},
	{"read-before-write", []change{
		{core, "Call.ReadList", `return c.ListOf(rec), true`,
			`l, at := c.ListOf(rec), c.e.data.dbs[c.db].space.Version(key)
			if c.cmd.Name == "lrange" && c.inExec && c.applying && at == c.e.entry.index && at%4 == 0 {
				l = l.Clone().(*value.List)
				l.Pop(false)
			}
			return l, true`},
	}, test(core, "TestTransactionReadsItsOwnWrites", "misses the write before it")},
	{"transaction-runs-again", []change{
		{core, "Engine.execOnce", `case !mayRun:`,
			`case !mayRun && string(queued[len(queued)-1].Args[0]) == "RPUSH":
				e.execAll(queued[1:], Discard)
			case !mayRun:`},
	}, test(core, "TestRepeatedOnceTransactionPushesNothing", `LLEN list\s+got :2`)},
	{"watch-misses-lists", []change{
		{core, "dataset.hasChanged", `rec.Version() > w.Index`,
			`rec.Version() > w.Index && rec.Type() != uint8(value.TypeList)`},
	}, test(core, "TestWatchSeesChangesOfCollections", "EXEC after RPUSH")},
}
