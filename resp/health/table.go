package health

import "slices"

// Kind names a finding for programs. Unlike the texts, the values do not change between versions.
type Kind string

// These kinds describe the given addresses instead of a cluster, so foxtail status finds them itself.
const (
	NoReply           Kind = "no-reply"
	LoginRefused      Kind = "login-refused"
	DifferentClusters Kind = "different-clusters"
)

// row describes a kind of finding.
type row struct {
	kind    Kind
	finder  finder
	impact  impact
	runbook string // relative to the directory docs
}

// table has all kinds of findings. A kind with two finders has two rows, which are otherwise equal.
//
// Findings that explain no outage are reported in the order of the rows, whatever their shards, because a fault in one
// shard can cause a finding in another. The others come first, in the order of their urgency: a quorum is needed before
// any command can help, and a node catches up only after its disk and network work.
var table = []row{
	{"recovery-conflict", shard(recoveryConflict), explains(70, withoutQuorum...), docConflict},
	{"two-logs", shard(twoLogs), warning, "operate/install.md#configure-a-node"},
	{"cant-join", shard(cantJoin), explains(30, Loading), docAddNode},
	{"no-quorum-to-join", asAbove, explains(40, Loading), docLostQuorum},
	{"join-conflict", asAbove, explains(50, Loading), docBootstrap},
	{"no-majority", shard(noMajority), explains(90, withoutQuorum...), docLostQuorum},
	{"no-leader", shard(noLeader), explains(130, withoutQuorum...), docMissingVoter},
	{"files-gone", shard(filesGone), explains(100, withoutDisk...), docFilesGone},
	{"state-differs", shard(stateDiffers), warning, docDivergence},
	{"disk-full", shard(diskFull), explains(110, withoutDisk...), docDiskFull},
	{"disk-stalled", shard(diskStalled), explains(120, withStalledDisk...), docSlow},
	{"memory-full", shard(memoryFull), explains(190, MemoryFull), docMemoryFull},
	{"busy", shard(busy), explains(170, Busy), docHangingEntry},
	{"paused", shard(paused), explains(180, Paused), "reference/commands.md#client-pause"},
	{"removed", shard(removed), explains(60, Removed), docRemoveNode},
	{"node-down", shard(nodeDown), warning, "operate/cluster.md#replace-a-dead-node"},
	{"cut-from-leader", shard(cutFromLeader), explains(140, withoutQuorum...), docPorts},
	{"cannot-catch-up", shard(outpaced), explains(260, Behind, Loading), docCatchUp},
	{"behind", shard(behind), explains(270, Behind, NoQuorum), docCatchUp},
	{"silent", shard(silent), explains(240, NoQuorum, Unreachable), docSlow},
	{"lost-entries", shard(mayLack), warning, docMissingVoter},
	{"stopping", shard(stopping), warning, docRestart},
	{"loading", shard(loading), explains(300, Loading), docRestart},
	{"two-votes", shard(twoVotes), warning, "operate/cluster.md#the-smallest-cluster"},
	{"joining", shard(joining), warning, docAddNode},
	{"leaving", shard(leaving), warning, docRemoveNode},
	{"cut-off", shard(cutOff), warning, docPorts},
	{"database-full", shard(databaseFull), warning, docMemoryFull},
	{"disk-nearly-full", shard(diskNearlyFull), warning, docDiskFull},
	{"disk-slow", shard(diskSlow), warning, docSlow},
	{"memory-nearly-full", shard(memoryNearlyFull), warning, docMemoryFull},
	{"database-nearly-full", shard(databaseNearlyFull), warning, docMemoryFull},
	{"machine-full", shard(machineFull), warning, docMemoryFull},
	{"snapshot-failed", shard(snapshotFailed), explains(250, Behind, Loading), docDiskFull},
	{"archive-failed", cluster(archiveStale), warning, docArchiveOutage},
	{"archive-behind", asAbove, warning, docArchiveOutage},
	{"clients-nearly-full", shard(clientsNearlyFull), warning, "reference/limits.md#keys-clients-and-nodes"},
	{"move-stuck", shard(stuckCopy), warning, "operate/sharding.md#rebalance-or-remove-a-shard"},
	{"import-stuck", asAbove, explains(210, ReadOnly, Copying, Loading), docReplicationFails},
	{"replica", shard(replica), notice, docCutover},
	{"replica-syncing", asAbove, notice, docCutover},
	{"source-silent", asAbove, warning, docReplicationFails},
	{"source-lost", asAbove, explains(200, ReadOnly, Copying), docReplicationFails},
	{"source-failed-over", asAbove, explains(220, ReadOnly, Copying), docSourceIsReplica},
	{"replica-refused", shard(refusedReplica), warning, "operate/migrate-to-redis.md#data-that-needs-a-recent-redis"},
	{"same-zone", shard(sameZone), warning, "operate/zones.md#where-to-place-voters-and-learners"},
	{"standby-behind", shard(standbyBehind), warning, "operate/standby.md#what-is-lost-when"},
	{"sites-too-small", shard(sitesTooSmall), warning, "operate/standby.md#set-up-a-standby"},
	{"sites-too-small", shard(standbyLacksShard), warning, "operate/standby.md#set-up-a-standby"},
	{"writes-slowed", shard(writesSlowed), warning, "operate/capacity.md#backpressure-when-the-leader-slows-writes"},
	{"check-overdue", shard(checkOverdue), notice, docDivergence},
	{"indexing", shard(indexing), warning, "operate/capacity.md#search-indexes"},
	{"old-directories", shard(oldDirectories), warning, docLostShard},

	{"forming", cluster(forming), explains(160, Loading), docBootstrap},
	{"data-lost", cluster(dataLost), warning, "operate/monitoring.md#acknowledge-a-loss-of-data"},
	{"archive-key-gone", cluster(archiveKeyGone), warning, docEncryption},
	{"certificate-expired", cluster(certificateDue), warning, docRenewal},
	{"certificate-expiring", asAbove, warning, docRenewal},
	{"certificate-refused", cluster(certificateRefused), warning, docOwnCA},
	{"certificate-blocks-joins", asAbove, notice, docOwnCA},
	{"never-reached", cluster(neverReached), warning, docPorts},
	{"archive-missing", cluster(archiveMissing), warning, "operate/backup.md#set-up-continuous-archiving"},
	{"archive-key-differs", cluster(archiveKeyDiffers), warning, docEncryption},
	{"shard-lost", cluster(shardLost), explains(80, DataLost), docLostShard},
	{"unserved", cluster(unserved), explains(280, Unplaced), docShardFails},
	{"no-common-leader", cluster(noCommonLeader), explains(150, Loading, Unreachable, Unplaced), docShardFails},
	{"set-aside", cluster(setAside), warning, docLostQuorum},
	{"level-waits", cluster(levelWaits), warning, docUpgrade},
	{"clock", cluster(wrongClocks), warning, docClocks},
	{"clocks-apart", cluster(clocksApart), warning, docClocks},
	{"time-ahead", cluster(timeAhead), warning, docClocks},
	{"upgrade-unfinished", cluster(mixedVersions), notice, docUpgrade},
	{"maxmemory-too-high", cluster(limitTooHigh), warning, docMemoryFull},
	{"no-password", cluster(noPassword), notice, "operate/security.md#hardening-checklist"},
	{"requirepass-differs", cluster(usersFileDiffers), notice, "reference/edge-cases.md#the-password-of-default"},
	{"aclfile-differs", asAbove, notice, "operate/users.md#use-an-acl-file"},
	{"user-differs", asAbove, notice, "operate/users.md#define-users-in-the-configuration"},
	{"directive-differs", cluster(directivesDiffer), notice, docDirectives},
	{"partitioning-stuck", cluster(stuckPartitioning), warning, docPartition},
	{"demotion-waits", cluster(demotionWaits), warning, "operate/cluster.md#shrink-a-cluster"},
	{"two-sites", cluster(votesInTwoSites), warning, docSwitchover},
	{"switchover-unfinished", asAbove, warning, docSwitchover},
	{"failback-due", cluster(failbackDue), warning, "operate/standby.md#fail-back"},
	{"level-held", cluster(levelHeld), notice, "operate/upgrade.md#roll-back-downgrade"},
	{"in-progress", cluster(inProgress), notice, docStatus},

	{"founder-lost", only(founderMissing), explains(10), docBootstrap},
	{"founder-down", asAbove, explains(20), docBootstrap},
	{"recovery-conflict", only(contestedRecovery), explains(70, withoutQuorum...), docConflict},

	{"unexplained", elsewhere, explains(310), "operate/troubleshooting.md#report-a-bug"},
	{NoReply, elsewhere, warning, docStatus},
	{LoginRefused, elsewhere, warning, "operate/profiles.md#use-a-profile"},
	{DifferentClusters, elsewhere, warning, docBootstrap},
}

// These runbooks serve several kinds, or are too long for a row.
const (
	docAddNode          = "operate/cluster.md#add-a-node"
	docArchiveOutage    = "operate/backup.md#outages-of-the-archive"
	docBootstrap        = "operate/cluster.md#bootstrap"
	docCatchUp          = "operate/capacity.md#a-member-that-cannot-catch-up"
	docClocks           = "operate/troubleshooting.md#clock-skew-a-clock-was-wrong"
	docConflict         = "operate/disaster-recovery.md#choose-a-side-after-a-conflict"
	docCutover          = "operate/replicaof.md#replicate-and-cut-over"
	docDirectives       = "reference/edge-cases.md#when-a-file-and-the-cluster-disagree"
	docDiskFull         = "operate/troubleshooting.md#disk-full"
	docDivergence       = "operate/troubleshooting.md#divergence-a-nodes-data-differs"
	docEncryption       = "operate/backup.md#encryption"
	docFilesGone        = "operate/troubleshooting.md#the-data-directory-was-deleted-under-a-running-node"
	docHangingEntry     = "operate/disaster-recovery.md#recover-from-a-log-entry-that-hangs-or-crashes"
	docLostQuorum       = "operate/disaster-recovery.md#recover-from-lost-quorum"
	docLostShard        = "operate/sharding.md#a-shard-has-lost-all-its-data"
	docMemoryFull       = "operate/troubleshooting.md#memory-full"
	docMissingVoter     = "operate/disaster-recovery.md#when-a-quorum-waits-for-a-missing-voter"
	docOwnCA            = "operate/tls.md#bring-your-own-ca"
	docPartition        = "operate/sharding.md#partition-database-0-by-hash-slot"
	docPorts            = "operate/cluster.md#ports-and-firewall-rules"
	docRemoveNode       = "operate/cluster.md#remove-a-node"
	docRenewal          = "operate/tls.md#renew-or-rotate-certificates"
	docReplicationFails = "operate/replicaof.md#if-replication-does-not-complete"
	docRestart          = "operate/cluster.md#restart-or-stop-a-node"
	docShardFails       = "operate/sharding.md#when-a-shard-fails"
	docSlow             = "operate/troubleshooting.md#find-what-is-slow"
	docSourceIsReplica  = "operate/replicaof.md#if-the-source-is-a-replica"
	docStatus           = "operate/monitoring.md#check-the-cluster-status"
	docSwitchover       = "operate/standby.md#switch-over"
	docUpgrade          = "operate/upgrade.md#upgrade-a-cluster"
)

// finder is the function that finds a kind, and the part of the cluster on which the function runs.
type finder struct {
	find  func(*view) []finding
	scope scope
}

type scope int

const (
	eachShard scope = iota + 1
	wholeCluster
	insteadOfOthers // on the whole cluster; the findings replace all earlier ones, whose advice would be wrong
)

func shard(find func(*view) []finding) finder   { return finder{find, eachShard} }
func cluster(find func(*view) []finding) finder { return finder{find, wholeCluster} }
func only(find func(*view) []finding) finder    { return finder{find, insteadOfOthers} }

var (
	asAbove   finder // the finder of the preceding row also finds this kind
	elsewhere finder // sortByUrgency or foxtail status adds this kind
)

// impact describes how serious a kind of finding is: a notice, a warning, or a possible cause of failed requests.
type impact struct {
	isNotice bool
	urgency  int     // lower is more urgent; 0 if the finding explains no outage
	causes   []Cause // nil stands for all causes
}

var (
	// A notice leaves the level at Well. A rolling upgrade waits for exit code 0 after each node, so mixed versions
	// must not change the exit code. Neither must a deliberate setup, nor the progress of long work.
	notice  = impact{isNotice: true}
	warning = impact{}
)

func explains(urgency int, causes ...Cause) impact { return impact{urgency: urgency, causes: causes} }

// These are the causes that nodes observe while their shard cannot commit, or while a disk fails.
var (
	withoutQuorum   = []Cause{NoLeader, NoQuorum, Behind, Unreachable, Loading}
	withoutDisk     = []Cause{DiskFull, NoLeader, NoQuorum, Behind, Loading}
	withStalledDisk = []Cause{DiskStalled, NoLeader, NoQuorum, Behind, Loading, Unplaced}
)

// Kinds returns all kinds of findings, in the order of the table.
func Kinds() (kinds []Kind) {
	for _, r := range table {
		if !slices.Contains(kinds, r.kind) {
			kinds = append(kinds, r.kind)
		}
	}
	return kinds
}

// row returns the first row of the kind, or the zero row for a kind of another version.
func (k Kind) row() row {
	if i := slices.IndexFunc(table, func(r row) bool { return r.kind == k }); i >= 0 {
		return table[i]
	}
	return row{}
}

// IsNotice reports whether findings of this kind leave the level of the report at Well.
func (k Kind) IsNotice() bool { return k.row().impact.isNotice }

// Runbook returns the section of the manual that helps with the kind, such as "docs/operate/cluster.md#bootstrap".
func (k Kind) Runbook() string { return "docs/" + k.row().runbook }
