package planted

// inRecovery lists deliberate bugs in how a recovered node and the members of its old cluster react to each other.
var inRecovery = []Mistake{
	{"recovery-epoch-is-ignored", true, "two clusters serve|liveness", []change{
		{"cluster", "epochs.hear", `es.note(p.epochs)`, ``},
	}},
	{"recovery-old-quorum-yields", true, "has yielded", []change{
		{"cluster", "epochs.suspend", `if hasWrite &&`, `if false && hasWrite &&`},
	}},
	{"recovery-expiry-counts-as-write", true, "no reason to keep", []change{
		{"cluster", "group.unrecovered", `h.fragment.total != 0 ||`, `true ||`},
	}},
	// The hunts show this mistake as a rival that gives up its acknowledged writes, never as two serving sides.
	{"recovery-rival-keeps-serving", true, "has yielded", []change{
		{"cluster", "epochs.isSuspended", `return es.id`, `return !es.id.hasDeclined() && es.id`},
	}},
	{"recovery-choice-is-declined", true, "liveness", []change{
		{"cluster", "epochs.next", `lastMs = math.MaxInt64`, `lastMs = 0`},
	}},
	{"recovery-serves-before-members-answer", true, "two clusters serve", []change{
		{"cluster", "epochs.restarted", `uint64(memberWaitMs / es.cfg.TickMs)`, `0`},
	}},
	{"recovery-loss-is-not-replicated", true, "reports the losses", []change{
		{"cluster", "roster.reportLosses", `ro.meta.Level >= lossLevel`, `false`},
	}},
	{"recovery-shares-the-archive", true, "mixes two histories", []change{
		{"cluster", "identity.BackupID", `ok && p.backupID`, `false && ok && p.backupID`},
	}},
}
