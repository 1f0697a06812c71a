package planted

// inVectors lists deliberate bugs in how the graph links of vector sets are replicated through the log.
var inVectors = []Mistake{
	// Edits apply to the set that they were chosen for.
	{"links-for-another-set", false, "changes another vector set", []change{
		{core, "Links.find", `isSet && set.ID() == id`, `isSet && set != nil`},
	}},
	// Only edits free slots.
	{"removal-frees-its-slot", false, "links of a vector set are wrong", []change{
		{"engine/vectors", "Index.Remove", `x.removed++`, `x.removed++; x.free(slot)`},
	}},
	// Searches pass through removed vectors, and do not return them.
	{"removed-vector-is-found", false, "the query for vectors", []change{
		{"engine/vectors", "Index.matches", `x.live.has(slot) &&`, `x.used.has(slot) &&`},
	}},
	// Data that a clone shares is copied before it changes.
	{"clone-shares-links", false, "the state of node|links of a vector set are wrong", []change{
		{"engine/vectors", "Index.Clone", `c.layers[i].pages = x.layers[i].pages.clone()`, `_ = i`},
	}},
	// A new leader continues to link the remaining vectors.
	{"links-forgotten-at-restart", false, "waits for links, and is forgotten", []change{
		{"engine/keyspace", "loader.add", `if needsWork(it.Object) {`, `if false {`},
	}},
}
