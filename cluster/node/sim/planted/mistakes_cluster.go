package planted

var inCluster = []Mistake{
	// Deliberate bugs in linearizable reads.
	{"follower-read", true, "is not linearizable", []change{
		{"cluster", "Node.Read", `if g.readable() {`, `if true {`},
	}},
	{"leader-read", false, "is not linearizable", []change{
		{"cluster", "Node.Read", `if g.readable() {`, `if g.readable() || g.isLeader() {`},
	}},
	{"read-unapplied", false, "is not linearizable", []change{
		{"cluster", "reads.finish", `&& g.applied >= round.index`, ``},
	}},
	{"read-without-quorum", true, "is not linearizable", []change{
		{"cluster", "reads.answer", `!g.isQuorumWith(m.GetFrom())`, `g.direct.isOn`},
	}},
	{"read-confirms-later-rounds", true, staleRead, []change{
		{"cluster", "reads.confirmRounds", `round.number <= number &&`, ``},
	}},

	// Deliberate bugs in the handling of proposals.
	{"forward-twice", false, "is applied twice", []change{
		{"cluster", "proposals.acceptForwarded", `|| f.seq <= ps.acceptedSeq[f.incarnation]`, ``},
	}},
	{"forward-any-term", false, "is applied twice", []change{
		{"cluster", "proposals.acceptForwarded", `g.term != term ||`, ``},
	}},
	{"skipped-forgotten", false, "is applied twice", []change{
		{"cluster", "proposals.skipped", `ps.failWhere(isSent,`, `return; ps.failWhere(isSent,`},
	}},
	{"owner-by-number", true, "is given to the owner|interface conversion", []change{
		{"cluster", "proposals.takeLocal", `if h.incarnation != g.n.proc.incarnation {`, `if false {`},
	}},
	{"unknown-as-failed", true, "reported as not applied|failed with: the write was not applied", []change{
		{"cluster", "proposals.expire", `p.fail(ErrUncertain)`, `p.fail(ErrDropped)`},
	}},
	{"deadline-never", true, "liveness|is well, and does not answer", []change{
		{"cluster", "proposals.proposeDeadline", `ps.deadlineProposed = g.proposeEntry(0, 0, fragment{}, nil)`, ``},
	}},

	// Deliberate bugs in snapshots that are taken while an entry is partly applied.
	{"forecast-misses-scripts", true, "against its forecast", []change{
		{"engine/internal/core", "forecast.note", `f.mayWait = true`, `f.mayWait = cmd.runs == 0`},
	}},

	// Deliberate bugs in rolling upgrades.
	{"level-raised-early", false, "install a newer one", []change{
		{"cluster", "meta.raiseLevel", `a.Level - b.Level`, `b.Level - a.Level`},
	}},
	{"level-reaches-the-removed", false, "install the newer one again", []change{
		{"cluster", "levelRaise.propose", `|| g.hasOlder(to)`, ``},
	}},

	// Deliberate bugs in the handling of nodes that lost entries in a power failure.
	{"everysec-loser-votes", false, "lost power soon after|which is in no entry|is not linearizable", []change{
		{"cluster", "group.mayElect", `case !some:`, `case !some || true:`},
	}},
	{"loser-not-filled", false, "liveness|is well, and does not answer", []change{
		{"cluster", "group.newTermFor", `if p == nil`, `if true`},
	}},
	{"everysec-replaced-is-kept", false,
		"entries that were replaced|QUARANTINED|stopped|liveness|is not that of node|lost power soon after",
		[]change{
			{"cluster", "group.step", `first > 0 {`, `first > 0 && false {`},
		}},
	{"everysec-durable-unnoticed", true, "all that is written is durable", []change{
		{"cluster", "writer.syncPeriodically", `max(g.durable, g.syncingUpTo)`, `g.durable`},
	}},

	// Deliberate bugs in the fragmentation of large batches.
	{"part-missing", true, "is not linearizable|can't be decoded", []change{
		{"cluster", "fragments.cutNext", `l.cut = end`,
			`if l.cut != 0 && end != len(l.Data) && p.seq%8 == 0 {
				g.proposals.local = g.proposals.local[:len(g.proposals.local)-1]
			}
			l.cut = end`},
		{"cluster", "group.joinFragment", `if u.first != h.fragment.first ||`,
			`if gap := int(h.fragment.offset) - len(u.data); gap > 0 && u.first == h.fragment.first {
				u.data = append(u.data, make([]byte, gap)...)
			}
			if u.first != h.fragment.first ||`},
	}},
	{"parts-unknown-as-failed", true, "failed with: the write was not applied|reported as not applied", []change{
		{"cluster", "largeProposal.Failed", `if lacking &&`, `if (lacking || true) &&`},
	}},
	{"parts-not-in-snapshot", true, `entry \d+ is \(term|applies entry|the state of node`, []change{
		{"cluster", "groupSnapshot.WriteTo", `for _, u := range s.unfinished {`,
			`for _, u := range s.unfinished { u.data = nil`},
	}},
	{"parts-dropped-by-clock", true, `entry \d+ is \(term|applies entry|QUARANTINED`, []change{
		{"cluster", "group.dropAbandoned", `g.unfinished = slices.DeleteFunc(`,
			`unixMs = g.n.proc.now.UnixMs; g.unfinished = slices.DeleteFunc(`},
	}},

	// Deliberate bugs in node startup and address changes.
	{"serves-without-vote", false, "liveness|never|waited", []change{
		{"cluster", "readiness.mayServe", `r.id.Filling && !r.isFilled()`, `false`},
	}},
	{"two-founders", false, "two leaders|is \\(term|liveness", []change{
		{"cluster", "discovery.mayBootstrap", `s.seen[0].err != nil || first != s.id.NodeID`, `false`},
		{"cluster", "bootstrapper.agree", `case now.Founder == "":`, `case true:`},
	}},
	{"moved-unknown", false, "liveness", []change{
		{"cluster", "peers.learn", `p != nil &&`, `false &&`},
	}},

	// Deliberate bugs in disk persistence.
	{"ack-before-sync", true, `raft log corrupted, truncated, or lost|is lost|two leaders|` +
		`continued without its entries|` +
		`entry \d+ is \(term|others have skipped|does not start|takes the place of a lost one`, []change{
		{"cluster", "writer.persist", `StartWrite(w.updates, sync)`, `StartWrite(w.updates, false)`},
		{"cluster", "writer.finish", `w.appended(err, w.write.Syncs())`, `w.appended(err, true)`},
	}},
	{"sync-error-ignored", false, "goes on after a failed sync", []change{
		{"cluster", "writer.syncLog", `return err`, ``},
		{"cluster/wal", "Write.Run", `w.err = err`, ``},
	}},
	{"vote-forgotten", false, "two leaders", []change{
		{"cluster", "group.update", `u.HardState.Vote, u.HardState.Commit = m.Term, m.Vote, m.Commit`,
			`u.HardState.Commit = m.Term, m.Commit`},
		{"cluster", "Node.start", `if restarted {`, `if false {`},
	}},
	{"unfinished-append-lost", false, "no leader without node", []change{
		{"cluster/wal", "replay.stopped", `unwritten, valid := sc.unwritten(s.used)`,
			`unwritten, valid := sc.unwritten(s.used); unwritten = unwritten && !valid`},
	}},
	{"log-cut-too-far", true, "stopped|panic|does not start", []change{
		{"cluster", "snapshots.cutLog", `s.compactTo(g.checkpoints.compactable(info.Index))`, `g.lastWritten()`},
	}},

	// Deliberate bugs in the replicated state machine.
	{"local-clock", true, `entry \d+ is \(term|the one before it`, []change{
		{"cluster", "group.addToRun", `g.proposals.noteCommitted(h)`,
			`h.unixMs = g.n.proc.now.UnixMs; g.proposals.noteCommitted(h)`},
	}},
	{"clock-unchecked", false, "the time of a wrong clock", []change{
		{"cluster", "clocks.compare", `c.aheadMs = -low`, ``},
	}},
	{"removal-untold", false, "liveness|is well, and does not answer|ends at entry", []change{
		{"cluster", "transport.checkPeer", `return removedNode`, `return welcome`},
	}},
	{"snapshot-time-forgotten", false, "the one before it", []change{
		{"cluster", "Node.restoreGroup", `s.commit()`, `s.commit(); s.lastMs = 0`},
	}},
	{"learner-votes", false, "liveness", []change{
		{"cluster", "single", `return`, `if t == pb.ConfChangeAddLearnerNode { t = pb.ConfChangeAddNode }; return`},
	}},

	// Deliberate bugs in change streams.
	{"everysec-gap-unsaid", false, "does not say so", []change{
		{"cluster", "gaps.mayLack", `some > 0 &&`, `false &&`},
	}},

	// Deliberate bugs in the modes that do not sync every write.
	{"everysec-ahead", false, "everysec loses a second", []change{
		{"cluster", "writer.isSyncOverdue", `return w.cfg.Sync == EverySec &&`, `return false &&`},
	}},
	{"memory-votes-kept", false, "liveness|is well, and does not answer", []change{
		{"cluster", "group.hasToYield", `if !g.n.cfg.InMemory ||`, `if true ||`},
	}},

	// Deliberate bugs in the handling of disks that are rolled back.
	{"disaster-term-again", false, "is lost, though|liveness|is not that of|two leaders", []change{
		{"cluster", "group.dateTerm", `now > g.term+1`, `now == 0`},
	}},
}

// staleRead matches the reports of all checks that can see a stale read. A login is a read too.
const staleRead = "not linearizable|acknowledged the value .* and then|outdated users|by a revoked password"
