package planted

// inBootstrap lists deliberate bugs in the wait of a new cluster for its voters.
var inBootstrap = []row{
	{"bootstrap-founder-serves-alone", []change{
		{"cluster", "bootstrapper.createCluster", `>= faultTolerantSize`, `> faultTolerantSize`},
	}, scenario("TestFirstWriteSurvivesAnyNode", "C37: |to GET")},
	{"bootstrap-ends-in-joint-configuration", []change{
		{"cluster", "formation.hasVoters", `|| slices.Equal(g.conf.GetVotersOutgoing(), founder)`, ``},
	}, scenario("TestBootstrapWaitOutlastsTheJointConfiguration", "C37: ")},
	{"bootstrap-learner-serves", []change{
		{"cluster", "bootstrapper.adopt", `= t.Forming`, `= false`},
	}, scenario("TestLearnerWaitsWithItsFounder", "C37: node 2 replies")},
	{"bootstrap-restart-ends-the-wait", []change{
		{"cluster", "formation.isConfiguredTooSmall", `&& len(f.cfg.Join) < faultTolerantSize`, ``},
	}, scenario("TestBootstrapWaitSurvivesRestarts", "C37: node . replies")},
}
