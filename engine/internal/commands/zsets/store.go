package zsets

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Store replaces what a key holds by a sorted set, and replies the number of members,
// which must be different. event is the notification. For oneByOne see value.BuildZset.
func Store(c *core.Call, key []byte, members []value.Scored, event string, oneByOne bool) {
	s := c.Workspace().BuildZset(members, oneByOne, c.CountSteps)
	core.StoreResult(c, key, s.Stored(), core.NotifyZset, event)
	c.Int(int64(len(members)))
}

// ScoredBytes returns the memory that a member takes on its way to Store, and in the sorted set.
func ScoredBytes(member int) int { return 3*member + 128 }
