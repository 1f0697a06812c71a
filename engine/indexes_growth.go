package engine

// indexGrowth estimates the bytes that a write adds to the indexes.
func indexGrowth(c *Call) int { return 0 }
