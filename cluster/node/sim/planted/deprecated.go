package planted

// Focus restricts simulator runs to one kind of fault and one cluster size, so that a mistake is found much sooner.
//
// Deprecated: each hunt states its own options.
type Focus struct {
	Fault string // the only kind of fault
	Nodes int    // cluster size; 0 lets the seed decide
}

// Focuses maps the name of each mistake that needs a rare coincidence to the kind of run that finds it quickly.
//
// Deprecated: each hunt states its own options.
var Focuses = map[string]Focus{
	"read-without-quorum":        {"pause the leader, cut it off, and resume it", 5},
	"read-confirms-later-rounds": {"pause the leader, cut it off, and resume it", 3},
	"command-needs-no-verdict":   {"kill scripts", 3},
}
