package resp

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// NodeStatus returns this node's report for RAFT STATUS, without the figures of users.
func (s *Server) NodeStatus() *report.Node {
	st, data, memory := s.replica.Status(), s.engine().Stats(), s.memory.report()
	dataset, keys := memory.Dataset(&data)
	savedMs, saveFailed := s.save.Last()
	snapshotFailed := st.dataGroup().SnapshotError != nil
	r := &report.Node{
		ID:               st.NodeID,
		FoxtailVersion:   s.process.version,
		UptimeInSeconds:  wholeSeconds(s.now.Mono - s.started.Mono),
		Loading:          s.isLoadingData(),
		AvailabilityZone: s.cfg.Str(config.AvailabilityZone),
		LeaderPriority:   s.cfg.Int(config.LeaderPriority),
		HTTPPort:         s.cfg.Int(config.HTTPPort),
		Work:             s.longWork.report(),

		ConnectedClients:       int64(s.clients.directCount() - s.clients.pageSessionCount),
		BlockedClients:         int64(s.clients.blockedCount()),
		Maxclients:             int64(s.lim.maxClients),
		TotalCommandsProcessed: int64(s.stats.Commands),
		InstantaneousOpsPerSec: int64(s.stats.CommandsPerSec()),
		TotalErrorReplies:      int64(s.stats.Errors),
		KeyspaceHits:           int64(data.Hits),
		KeyspaceMisses:         int64(data.Misses),
		ExpiredKeys:            int64(data.ExpiredKeys),
		EvictedKeys:            int64(data.EvictedKeys),

		Keys:              int64(keys),
		UsedMemoryDataset: int64(dataset),
		MemoryCounted:     int64(s.engine().MemoryUsed()),
		Maxmemory:         int64(memory.Limit),
		MaxmemoryPolicy:   memory.Policy,
		MemoryFull:        s.gate.Has(flow.MemoryFull),
		UsedMemoryRSS:     int64(memory.Process.Resident),
		TotalSystemMemory: int64(memory.Process.System()),
		Databases:         s.databaseUsage(),
		UsageUsers:        report.Some(int64(len(s.accounts.byName))),

		Appendfsync:            s.cfg.Str(config.Appendfsync),
		AOFLastBgrewriteStatus: outcome(snapshotFailed),
		RDBLastBgsaveStatus:    outcome(saveFailed || snapshotFailed),
		RDBLastSaveTime:        savedMs / 1000,
		RDBBgsaveInProgress:    s.save.IsRunning(),

		Source:         s.sourceReport(),
		ReplicaRefused: s.replicaStreams.refusals.recentRemedy(),
	}

	st.reportRaft(r)
	st.reportMembers(r)
	st.reportStorage(r)
	st.reportAlarms(r)
	s.reportServing(r)
	s.topology.addToReport(r, &st)
	s.launches.addToReport(r, s.startup.members(&st))
	s.authorizer.addToReport(r)
	s.startup.addToReport(r)
	s.statusSampler.addToReport(r, &st)
	return r
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

func outcome(hasFailed bool) report.Outcome {
	if hasFailed {
		return report.Failed
	}
	return report.Succeeded
}

// oneLineError replaces the line breaks in the text of an error.
func oneLineError(text string) string { return strings.Join(strings.Fields(text), " ") }

// isLoadingData reports whether the node reads its files, waits for the voters of a new cluster, or receives a full
// synchronization.
func (s *Server) isLoadingData() bool {
	return s.gate.Has(flow.Loading|flow.Forming) || s.engine().Following().Copying
}

// reportRaft adds the state of the node's data group.
func (st *Status) reportRaft(r *report.Node) {
	g := st.dataGroup()
	r.RaftRole = g.Role
	r.RaftTerm = int64(g.Term)
	r.RaftLevel = int64(st.Level)
	r.RaftAppliedIndex = int64(g.Applied)
	r.RaftStateUnfinishedSeconds = report.Some(wholeSeconds(g.State.Unfinished))
	r.RaftBrakeCause = cmp.Or(g.BrakeCause, "none")
	if m := g.Member(g.Leader); m != nil {
		r.RaftLeader = m.Client()
	}
	if m := g.Member(g.BrakeMember); m != nil {
		r.RaftBrakeMember = m.ID
	}

	if own := g.Member(st.Number); own != nil {
		r.ContainerMemory = own.Memory
		// A loan in the metadata group is left out, because it gives the shard no fault tolerance.
		if own.StandsInFor != "" {
			r.StandsInFor = []string{own.StandsInFor}
		}
	}

	r.LevelHeld = int64(st.HeldLevel)
	for _, number := range st.LevelWaits {
		r.LevelWaitsFor = append(r.LevelWaitsFor, int64(number))
	}
}

// reportMembers adds what the node knows of the members of its shard.
func (st *Status) reportMembers(r *report.Node) {
	g := st.dataGroup()
	r.Peers = map[int]report.Peer{}
	for i := range g.Members {
		m := &g.Members[i]
		if slices.Contains(g.State.Differ, m.Number) {
			r.RaftStateDiffers = append(r.RaftStateDiffers, m.ID)
		}
		if m.Outpaced {
			r.RaftOutpaced = append(r.RaftOutpaced, m.ID)
		}
		if m.Unpaced != "" {
			r.RaftUnpaced = append(r.RaftUnpaced, m.ID+"="+m.Unpaced)
		}
		if m.DiskFull {
			r.MembersDiskFull = append(r.MembersDiskFull, m.ID)
		}

		peer := report.Peer{ID: m.ID, Address: m.Client(), IsActive: m.Active}
		if g.Role == "leader" && !m.IsLagUnknown {
			peer.Lag = report.Some(int64(m.Lag))
		}
		if m.Number != st.Number {
			r.Peers[len(r.Peers)] = peer
		}
	}
}

// reportStorage adds the state of the disk and of the archive.
func (st *Status) reportStorage(r *report.Node) {
	r.AOFEnabled = report.Some(st.AppendOnly)
	r.AOFCurrentSize = st.logBytes()
	r.AOFLastWriteStatus = outcome(st.hasDiskError())
	r.DataDirTrouble = st.Files
	if st.Fsyncs > 0 {
		r.RaftFsyncMeanUsec = report.Some(st.SyncMean.Microseconds())
		r.RaftFsyncWorstUsec = report.Some(st.SyncWorst.Microseconds())
		r.RaftDiskSlow = report.Some(st.SlowDisk)
	}
	if st.DiskFree >= 0 {
		r.RaftDiskFreeBytes = report.Some(st.DiskFree)
	}

	r.ArchiveEnabled = report.Some(st.Archive != "")
	r.Archive = st.Archive
	r.ArchiveKey = st.ArchiveKey
	r.ArchiveKeyError = st.ArchiveKeyError
	r.ArchiveLastError = oneLineError(st.ArchiveError)
	if st.Archives { // This node is the one that writes the archive.
		r.ArchiveLagSeconds = report.Some(wholeSeconds(st.ArchiveLag))
	}
	if st.BackupAge != 0 {
		r.BackupAgeSeconds = report.Some(wholeSeconds(st.BackupAge))
	}
}

// reportAlarms adds the conditions of the node that need an operator's attention.
func (st *Status) reportAlarms(r *report.Node) {
	r.Stopping = st.Stopping
	r.WaitingFounder = st.WaitingFounder
	r.FounderLost = st.HasLostFounder
	if st.JoinTrouble.Text != "" {
		r.Join = st.JoinTrouble
	}

	r.RecoveryContested = st.ContestedBy
	r.RecoveryRivals = append(r.RecoveryRivals, st.Rivals...)
	r.RecoveryRank = slices.Collect(strings.FieldsSeq(st.RecoveryRank))
	if st.IsRival {
		r.Rival = report.Rival{HasDeclined: true, ForkOwn: int64(st.Fork.Own), ForkOther: int64(st.Fork.Other)}
	}
	for _, l := range st.Losses {
		r.Losses = append(r.Losses, report.Loss{Kind: l.Kind, Shard: int64(l.Shard), UnixMs: l.UnixMs})
	}
	if len(st.Asides) > 0 { // The next directory is reported once the first has been removed.
		log := st.Asides[0]
		r.Aside = report.Aside{Dir: log.Dir, First: int64(log.First), Last: int64(log.Last), Kept: int64(log.Kept)}
	}

	r.ClocksApartMs = st.Clocks.ApartMs
	r.DataTimeAheadMs = st.Clocks.LateMs
	for _, number := range slices.Sorted(maps.Keys(st.Clocks.Wrong)) {
		offset := report.ClockOffset{Number: int64(number), AheadMs: st.Clocks.Wrong[number]}
		r.ClocksWrong = append(r.ClocksWrong, offset)
	}

	r.TLSCertRefusal = st.CertificateRefusal
	r.CertificateSeconds = map[string]int64{}
	r.CertificatesDue = map[string]string{}
	for _, c := range st.Certificates {
		r.CertificateSeconds[c.Kind] = c.secondsLeft()
		if c.Due {
			r.CertificatesDue[c.Kind] = c.File
		}
	}
}

// reportServing records in r whether this node's clients can read and write, separately for each shard.
func (s *Server) reportServing(r *report.Node) {
	v := &s.serving
	v.updateOutages()
	r.ServingReady = v.pingError() == ""
	r.AwaitsIndexes = v.awaitsIndexes()
	r.ServingReads = report.Cause(v.readOutage.cause.word())
	r.ServingWrites = report.Cause(v.writeOutage.cause.word())
	if v.readOutage.cause != causeNone {
		r.ServingReadsSeconds = report.Some(wholeSeconds(s.now.Mono - v.readOutage.since))
	}
	if v.writeOutage.cause != causeNone {
		r.ServingWritesSeconds = report.Some(wholeSeconds(s.now.Mono - v.writeOutage.since))
	}
	if v.progress.DiskStalled > v.failoverHold {
		r.DiskStalledSeconds = report.Some(wholeSeconds(v.progress.DiskStalled))
	}

	r.ServingShards = map[int64]report.Route{}
	for _, shard := range s.topology.otherShards() {
		reads, writes := v.forwardingCauses(&shard)
		route := report.Route{Reads: report.Cause(reads.word()), Writes: report.Cause(writes.word())}
		r.ServingShards[int64(shard.Number)] = route
	}
}

// addToReport adds the state of the placement, and any move or REPLICAOF that makes no progress.
func (l *topology) addToReport(r *report.Node, st *Status) {
	if l.placement.Shards { // A backup uses this sum to detect that a database has moved to or from the shard.
		moves := uint64(0)
		for number := range engine.Numbers {
			moves += l.engine().LastMove(number)
		}
		r.Moves = report.Some(int64(moves))
		r.Partitioned = report.Some(l.placement.Partitioned)
	}
	if stream, isBlocking := l.streamThatBlocksPartitioning(); isBlocking {
		r.PartitioningAwaitsStream = strconv.Quote(string(truncateArg(stream)))
	}
	if len(st.Unserved) > 0 {
		hasSlots := slices.Max(st.Unserved) >= engine.PartsFrom
		r.Unserved = report.Unserved{Names: dataNames(st.Unserved), HasSlots: hasSlots}
	}
	for _, shard := range st.LostShards {
		r.ShardsLost = append(r.ShardsLost, int64(shard))
	}

	stuck := st.Stuck
	if st.dataGroup().Role == "leader" && stuck.Reason == "" {
		stuck = l.waitingMove()
	}
	if stuck.Reason == "" {
		return
	}
	r.Stuck = report.Stuck{
		Reason: oneLineError(stuck.Reason), Cause: cmp.Or(stuck.Cause, nodestatus.OtherCopyCause),
		Seconds: wholeSeconds(stuck.For), Failures: int64(stuck.Failures), FromShard: int64(stuck.From),
	}
	if stuck.From != 0 { // Only a move has a source shard.
		r.Stuck.Move = dataName(stuck.DB, stuck.DB)
	}
}

// sourceReport describes the link of REPLICAOF. The result is zero unless that command is in force.
func (s *Server) sourceReport() report.Source {
	f := s.engine().Following()
	if f.Began == 0 {
		return report.Source{}
	}

	link := s.primaryLink.lastStatus()
	r := report.Source{
		Host: f.Host, Port: int64(f.Port), Link: report.Up, IdleSeconds: report.Some[int64](-1),
		ReceivedOffset: report.Some(max(link.Offset, f.Offset)), AppliedOffset: report.Some(f.Offset),
		Error: cmp.Or(f.Fault, link.Error),
	}
	if link.Status != "connected" {
		r.Link = report.Down
		r.Error = cmp.Or(r.Error, link.LastError)
	}
	if link.HeardMs != 0 && link.Status != "connect" {
		r.IdleSeconds = report.Some(max(s.now.UnixMs-link.HeardMs, 0) / 1000)
	}
	if r.Error != "" && s.hasForeignMasterauth() && s.cfg.Str(config.Masterauth) == "" {
		r.Error += " (" + foreignPasswordAdvice + ")"
	}
	r.Error = oneLineError(r.Error)

	if role := SourceRoleOf(s.engine()); role.Upstream != "" {
		r.Upstream = role.Upstream
		r.FailedOver = report.Some(role.Failover() != nil)
	}
	return r
}
