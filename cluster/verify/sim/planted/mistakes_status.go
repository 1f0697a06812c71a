package planted

// inStatus lists deliberate bugs in the nodes' health reports, and in the advice of foxtail status.
var inStatus = []row{
	// Deliberate bugs in the readiness check.
	// A follower that hears its leader may still be far behind, or wait for its disk.
	{"audit-ready-while-behind", []change{
		{"resp", "serving.unavailableCause", `case localCause != causeNone:`,
			`case localCause != causeNone && (v.progress.Leads || !v.progress.HearsLeader):`},
	}, test("resp", "TestServingStateNamesTheCause/disk-stalled", "Ready returns <nil>")},
	{"audit-ready-without-leader", []change{
		{"resp", "serving.unavailableCause", `case localCause != causeNone:`,
			`case localCause != causeNone && localCause != causeNoLeader:`},
	}, test("resp", "TestServingStateNamesTheCause/no-leader", "Ready returns <nil>")},
	{"audit-readyz-always", []change{
		{"cluster/node", "Core.Readiness", `return c.server.Ready()`, `return nil`},
	}, scenario("TestLeaderThatIsCutOffReportsAnUnknownOutcomeAndIsUnready", "in vain: /readyz fails")},

	// Deliberate bugs in the overall verdict of foxtail status.
	{"audit-verdict-ignores-followers", []change{
		{"resp/health", "observe", `outages, isUnsure := n.outages(views)`,
			`outages, isUnsure := n.outages(views); if n.Role != "leader" { outages, isUnsure = nil, false }`},
	}, test("resp/health", "TestVerdict", "got warning, .* want failure")},
	{"audit-verdict-ignores-writes", []change{
		{"resp/health", "Node.outages", `o.Reads == "" && o.Writes == ""`, `o.Reads == ""`},
	}, test("resp/health", "TestVerdict", `want failure, "Writes fail`)},

	// Deliberate bugs in the repair steps that foxtail status advises.
	{"audit-useless-first-step", []change{
		{"resp/health", "noMajority", `v.regainQuorum(down, here, v.voters)`,
			`append([]Step{v.log(down[0])}, v.regainQuorum(down, here, v.voters)...)`},
	}, test("resp/health", "TestFirstStepRestoresService", "got no-majority inspect")},
	{"disaster-audit-revives-old-cluster", []change{
		{"resp/health", "view.regainQuorum", `if recovered := refusedFor(missing, nodestatus.OtherCluster);`,
			`if ended := absent(missing, Ended); len(ended) > 0 { return v.start("", ended...) }
			if recovered := refusedFor(missing, nodestatus.OtherCluster);`},
	}, test("resp/health", "TestNoStepCreatesASecondCluster", "started beside a recovered node")},
}
