package planted

// inPostponing lists the deliberate bugs in the handling of writes that wait for eviction.
var inPostponing = []row{
	{"postponed-write-is-overtaken", []change{
		{"engine/internal/core", "postponer.beginOp", `s.unansweredSinceIndex != 0`, `false`},
	}, scenario("TestPostponedWritesTakeEffectOnceAndInOrder", "out of order|not the connection's next")},
	{"postponed-script-is-not-undone", []change{
		{"engine/internal/core", "scriptHost.undoForMemory", `h.savepoint != nil`, `false`},
	}, scenario("TestPostponedWritesTakeEffectOnceAndInOrder", "twice")},
}
