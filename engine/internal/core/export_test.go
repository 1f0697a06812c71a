package core

import (
	"math"
	"math/rand/v2"
)

// These variables export internals to the tests in package core_test.
var (
	RandomArgs = func(r *rand.Rand, c *Command) [][]byte {
		if c.Name == "vadd" { // These tests need values that RDB files can store, so VADD is replaced.
			c = Lookup([]byte("vrem"))
		}
		return randomArgs(r, c)
	}
	Repeats    = iterations
	TestRand   = testRand
	HasIndexes = func(e *Engine) bool { return e.data.hasIndexes() }
	SnapshotOf = snapshotOf
	Accounted  = func(e *Engine) int { return e.memory.accountedBytes() }
	Estimated  = func(e *Engine) int { return e.memory.estimatedUpTo(math.MaxInt) }
)

// ActAsReplica sets whether the engine treats the next commands as coming from a Redis primary.
func ActAsReplica(e *Engine, is bool) { e.primaryLink.runsPrimaryCommands = is }
