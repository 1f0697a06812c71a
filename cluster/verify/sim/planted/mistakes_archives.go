package planted

// backupDir is the directory of the package with backups and archives.
const backupDir = "cluster/node/backup"

// inArchives lists deliberate bugs in how backups and archives deal with slow or faulty listings, and merge files.
var inArchives = []row{
	{"archive-trusts-late-markers", []change{
		{backupDir, "listSettled", `h.marks = marks[h.cluster]`, ``},
	}, test(backupDir, "TestRunningArchiveIsGoodAlthoughItsListingIsSlow", "follows the archive without end")},
	{"archive-restore-ends-early", []change{
		{backupDir, "replaceLogs", `planned[next:]`, `planned[next:next]`},
	}, test(backupDir, "TestRestoreKeepsItsPlannedEndAfterAnotherListing", `want "last n"`)},
	{"restore-ignores-another-term", []change{
		{"cluster", "Node.EntriesAfter", `hasOtherTerm && at.Index <= g.applied`, `false`},
	}, test("cluster", "TestBackupRetentionExpiresAndReportsMissingEntries", "an entry of another term")},
	{"archive-misses-vanished-marker", []change{
		{backupDir, "listWithEnds", `append(stored, omitted...)`, `append(stored, omitted[:0]...)`},
	}, test(backupDir, "TestRestoreNoticesFilesThatVanishFromAListing", `want "last n"`)},
	{"archive-takes-error-for-page", []change{
		{backupDir + "/internal/s3", "pageCheck.RoundTrip", `if !isPage(body)`, `if false`},
	}, test(backupDir+"/internal/s3", "TestS3RefusesAListingThatIsShortOrEndless", "the listing is")},
	{"archive-prunes-without-base", []change{
		{backupDir, "history.unneeded", `return nil`, `return h.logs`},
	}, test(backupDir, "TestPruningKeepsTheLogOfAnUnlistedSnapshot", "needed files are removed")},
	{"archive-merges-pruned-entries", []change{
		{backupDir, "Archive.beginPruning", `a.forgetPartsBefore(since.UnixMilli())`, ``},
	}, test(backupDir, "TestMergeDoesNotStorePrunedEntriesAgain", "were pruned")},
}
