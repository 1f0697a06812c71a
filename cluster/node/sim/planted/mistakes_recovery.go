package planted

// inRecovery lists deliberate bugs in how a recovered node and the members of its old cluster react to each other.
var inRecovery = []Mistake{
	{"recovery-epoch-is-ignored", true, "two clusters serve|liveness", []change{
		{"cluster", "epochs.hear", `es.note(p.epochs)`, ``},
	}},
	{"recovery-old-quorum-yields", true, "has yielded", []change{
		{"cluster", "epochs.declineOutlived", `if ok && recovered`, `if false && ok && recovered`},
	}},
	{"recovery-serves-in-conflict", true, "two clusters serve", []change{
		{"cluster", "epochs.isSuspended", `len(es.id.Rivals) > 0`, `false`},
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
