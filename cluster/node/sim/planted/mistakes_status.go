package planted

// inStatus lists deliberate bugs in the nodes' health reports, and in the advice of foxtail status.
var inStatus = []Mistake{
	// Deliberate bugs in the readiness check.
	// A follower that hears its leader may still be far behind, or wait for its disk.
	{"audit-ready-while-behind", true, "A1: .* ready although GET fails", []change{
		{"resp", "serving.unavailable", `case c.isLocal() ||`,
			`case c.isLocal() && (v.progress.Leads || !v.progress.HearsLeader) ||`},
	}},
	{"audit-ready-without-leader", true, "A1: .* ready although GET fails", []change{
		{"resp", "serving.unavailable", `case c.isLocal() ||`, `case c.isLocal() && c != causeNoLeader ||`},
	}},
	{"audit-readyz-always", true, "A1: .* PING and /readyz disagree", []change{
		{"cluster/node", "Core.Readiness", `return c.server.Ready()`, `return nil`},
	}},

	// Deliberate bugs in the overall verdict of foxtail status.
	{"audit-verdict-ignores-followers", true, "A2: .* the result of GET", []change{
		{"resp/health", "observe", `outages, isUnsure := n.outages(views)`,
			`outages, isUnsure := n.outages(views); if n.Role != "leader" { outages, isUnsure = nil, false }`},
	}},
	{"audit-verdict-ignores-writes", true, "A2: .* the result of SET", []change{
		{"resp/health", "Node.outages", `o.Reads == "" && o.Writes == ""`, `o.Reads == ""`},
	}},

	// Deliberate bugs in the repair steps that foxtail status advises.
	{"audit-useless-first-step", true, "A3: service does not return", []change{
		{"resp/health", "noMajority", `v.regainQuorum(down, here, v.voters)`,
			`append([]Step{v.log(down[0])}, v.regainQuorum(down, here, v.voters)...)`},
	}},
	// The simulator sees the second cluster in its log before a client does.
	{"disaster-audit-revives-old-cluster", true, "A4: |place of a lost one|is lost, though|two leaders", []change{
		{"resp/health", "view.regainQuorum", `if recovered := withSign(missing, otherCluster);`,
			`if ended := absent(missing, Ended); len(ended) > 0 { return v.start("", ended...) }
			if recovered := withSign(missing, otherCluster);`},
	}},
}
