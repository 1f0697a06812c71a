package planted

// inVectors lists deliberate bugs in how the graph links of vector sets are replicated through the log.
var inVectors = []row{
	// Edits apply to the set that they were chosen for.
	{"links-for-another-set", []change{
		{core, "Links.find", `isSet && set.ID() == id`, `isSet && set != nil`},
	}, test(core, "TestGraphEditsApplyOnlyToTheirOwnVectorSet", "the job is wanted: true")},
	// Only edits free slots.
	{"removal-frees-its-slot", []change{
		{"engine/vectors", "Index.Remove", `x.removed++`, `x.removed++; x.free(slot)`},
	}, test("engine/vectors", "TestReplicasStayEqual", "which has no links")},
	// Searches pass through removed vectors, and do not return them.
	{"removed-vector-is-found", []change{
		{"engine/vectors", "Index.matches", `x.live.has(slot) &&`, `x.used.has(slot) &&`},
	}, test("engine/vectors", "TestSearchAfterRemovingManyVectors", "finds the removed vector")},
	// Data that a clone shares is copied before it changes.
	{"clone-shares-links", []change{
		{"engine/vectors", "Index.Clone", `c.layers[i].pages = x.layers[i].pages.clone()`, `_ = i`},
	}, test("engine/vectors", "TestReplicasStayEqual", "leads to one that waits or is free")},
	// A new leader continues to link the remaining vectors.
	{"links-forgotten-at-restart", []change{
		{"engine/keyspace", "loader.add", `if needsWork(it.Object) {`, `if false {`},
	}, test(core, "TestGraphEditsApplyOnlyToTheirOwnVectorSet", "work is left: false")},
}
