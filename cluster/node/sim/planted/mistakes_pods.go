package planted

// inPods lists deliberate bugs in the handling of node names, of the desired cluster size, and of a bootstrap from a
// seed.
var inPods = []Mistake{
	{"pods-name-is-no-identity", true, "two members have the name", []change{
		{"cluster", "meta.predecessor", `r != nil`, `false`},
	}},
	{"pods-running-member-is-replaced", true, "wanted member .* was removed", []change{
		{"cluster", "roster.checkReplacement", `old == nil ||`, `true ||`},
	}},
	{"pods-stale-size-wins", true, "wanted member .* was removed", []change{
		{"cluster/internal/ordinal", "Set.Next", `agreeing <= common/2`, `agreeing < 0`},
	}},
	{"pods-removed-node-is-admitted", true, "has joined again|wanted member .* was removed", []change{
		{"cluster", "meta.checkWanted", `m.Wanted.Excludes(name)`, `false`},
	}},
	{"pods-removed-node-drops-its-data", true, "has given up its data|liveness", []change{
		{"cluster", "discovery.rejoinIfWanted", `m.Wanted.Excludes(s.cfg.Name)`, `false`},
	}},
	{"pods-retained-volume-stays-out", true, "liveness", []change{
		{"cluster", "discovery.onSeen", `s.rejoinIfWanted()`, ``},
	}},
	{"pods-majority-bootstraps", true, "second cluster", []change{
		{"cluster", "discovery.checkAllAnswered", `len(missing) > 0`, `false`},
		{"cluster", "discovery.mayBootstrap", `s.cfg.Seed != ""`, `false`},
	}},
	{"pods-any-node-answers-for-a-name", true, "second cluster", []change{
		{"cluster", "discovery.checkAnswerer", `s.cfg.Seed != ""`, `false`},
	}},
	{"pods-surplus-nodes-are-not-asked", true, "second cluster|is empty and has no", []change{
		{"cluster", "discovery.followSeed", `s.id.Number != 0`, `true`},
	}},
}
