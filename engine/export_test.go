package engine

// For the tests outside of the package.
var (
	RandomArgs = randomArgs
	Repeats    = repeats
	Long       = long
	StartRedis = startRedis
	TestRand   = testRand
	HasIndexes = func(e *Engine) bool { return e.data.hasIndexes() }
)
