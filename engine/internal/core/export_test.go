package core

import (
	"math"
	"math/rand/v2"
)

// For the tests outside of the package.
var (
	RandomArgs = func(r *rand.Rand, c *Command) [][]byte {
		if c.Name == "vadd" { // these tests need a form in RDB files
			c = Lookup([]byte("vrem"))
		}
		return randomArgs(r, c)
	}
	Repeats    = repeats
	TestRand   = testRand
	HasIndexes = func(e *Engine) bool { return e.data.hasIndexes() }
	SnapshotOf = snapshotOf
	Accounted  = func(e *Engine) int { return e.memory.accounted() }
	Estimated  = func(e *Engine) int { return e.memory.estimatedUpTo(math.MaxInt) }
)

// ActAsReplica says whether the next commands come from a primary.
func ActAsReplica(e *Engine, is bool) { e.source.obeys = is }
