package planted

// inRecovery lists deliberate bugs in how a recovered node and the members of its old cluster react to each other, and
// in how a node recovers from damaged files.
var inRecovery = []row{
	{"recovery-epoch-is-ignored", []change{
		{"cluster", "epochs.noteHandshake", `es.noteAnnounced(p.recovery.epochs)`, ``},
	}, test("cluster", "TestRecoveryStopsAllOldMembers", "serves: true, want false")},
	{"recovery-old-quorum-yields", []change{
		{"cluster", "epochs.suspendRecoveredGroups", `if hasWrite &&`, `if false && hasWrite &&`},
	}, test("cluster", "TestIdleQuorumKeepsWritesThatTheRecoveredNodeLacks", "stopped: cluster: QUARANTINED")},
	{"recovery-expiry-counts-as-write", []change{
		{"cluster", "group.findWritesAfter", `h.fragment.totalBytes != 0 ||`, `true ||`},
	}, test("cluster", "TestOldMembersWithoutClientWritesYieldToARecovery", "in vain: the old leader gives up")},
	{"recovery-rival-keeps-serving", []change{
		{"cluster", "epochs.isSuspended", `return es.id`, `return !es.id.hasDeclined() && es.id`},
	}, test("cluster", "TestRecoveryStopsAllOldMembers", "serves: true, want false")},
	{"recovery-choice-is-declined", []change{
		{"cluster", "epochs.newEpoch", `point.last.unixMs = math.MaxInt64`, `point.last.unixMs = 0`},
	}, test("cluster", "TestEpochConflictIsDetectedInMemoryMode", "in vain: the other nodes give up")},
	{"recovery-serves-before-members-answer", []change{
		{"cluster", "epochs.beginElectionWait", `es.memberWaitTicks()`, `0`},
	}, test("cluster", "TestRestartedQuorumWaitsForASlowMember", "does not wait for the slow")},
	{"recovery-yields-without-proof", []change{
		{"cluster", "epochs.judgeOldMember", `case report.HasNeededEntries:`, `case true:`},
	}, test("cluster", "TestRecoveredNodeKeepsWritesThatALongerLogLacks", "stopped: cluster: QUARANTINED")},
	{"clone-yields-without-a-leader", []change{
		{"cluster", "transport.refuseSecondProcess", `g.isReadyLeader() ||`, `true ||`},
	}, test("cluster", "TestSecondProcessKeepsItsFilesWithoutALeader", "stopped: cluster: QUARANTINED")},
	{"recovery-takes-one-denial-for-all", []change{
		{"resp/internal/hostnames", "confirmDenial", `!isNotFound(err)`, `err == nil`},
	}, test("resp/internal/hostnames", "TestEverySearchDomainMustDenyAName", "refused denied: got")},
	{"refusal-hides-a-silent-address", []change{
		{"resp/internal/hostnames", "decisiveError", `refusal = cmp.Or(refusal, err)`, `return err`},
	}, test("resp/internal/hostnames", "TestDialTriesEveryAddress", `got "refused:1"`)},
	{"recovery-loss-is-not-replicated", []change{
		{"cluster", "roster.reportLosses", `ro.meta.Level >= lossLevel`, `false`},
	}, test("cluster", "TestRecoveryIsReportedUntilAcknowledged", "after a recovery, the nodes report")},
	{"recovery-shares-the-archive", []change{
		{"cluster", "identity.BackupID", `ok && p.backupID`, `false && ok && p.backupID`},
	}, test("cluster", "TestRecoveredLearnerKeepsItsCluster", "a new ID for backups")},
	{"recovery-takes-older-metadata", []change{
		{"cluster", "forcedRecovery.obstacles", `v.hasOutdatedMetadata(v.own)`, `false`},
	}, scenario("TestMetadataIsLostWithAShard/ranges", "each range has an owner|to APPEND")},
	{"recovery-skips-a-silent-shard", []change{
		{"cluster", "forcedRecovery.obstacles", `&& !hasReplied`, `&& !hasReplied && false`},
	}, scenario("TestMetadataIsLostWithAShard/stopped", "two shards have the parts")},
	{"lost-end-is-ignored", []change{
		{"cluster", "lossDetector.recordLostEnd", `ls.noteLostUpTo(id, wal.End{Term: lost.Term})`, `_ = id`},
	}, scenario("TestWriteOnTwoNodesSurvivesOneTruncatedLog", "leads without the acknowledged write")},
	{"lost-end-trusts-old-voters", []change{
		{"cluster", "lossDetector.recordLostEnd", `ls.id.LostVoters = note.Voters`, ``},
	}, test("cluster", "TestVoterWithATruncatedLogWaitsForNodesThatHaveItsEntries", "leads without the write")},
	{"lost-snapshot-is-not-replaced", []change{
		{"cluster", "snapshotWatch.tick", `g.snapshots.request()`, ``},
	}, scenario("TestRunningNodesLoseTheirSnapshots", "does not start")},
}
