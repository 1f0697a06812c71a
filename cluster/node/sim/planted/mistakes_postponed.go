package planted

// inPostponing lists the deliberate bugs in the handling of writes that wait for eviction. A scripted scenario catches
// each of them (scenario_planted_test.go of package sim).
var inPostponing = []Mistake{
	{"postponed-write-is-overtaken", true, "out of order|not the connection's next", []change{
		{"engine/internal/core", "postponer.begin", `s.since != 0`, `false`},
	}},
	{"postponed-script-is-not-undone", true, "twice", []change{
		{"engine/internal/core", "scriptHost.undoForMemory", `h.saved != nil`, `false`},
	}},
}
