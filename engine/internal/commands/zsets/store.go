package zsets

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Store replaces what a key holds by a sorted set, and replies the number of members,
// which must be different. event is the notification. For oneByOne see value.BuildZset.
func Store(c *core.Call, key []byte, members []value.Scored, event string, oneByOne bool) {
	defer c.BlessAgain(key, c.IsBlessed(key))
	existed := c.Delete(key)
	s := c.Workspace().BuildZset(members, oneByOne, c.Did)
	if len(members) > 0 {
		c.Save(key, s.Stored())
		c.Notify(core.NotifyZset, event, key)
	} else if existed {
		c.Notify(core.NotifyGeneric, "del", key)
	}
	c.Int(int64(len(members)))
}

// ScoredBytes returns the memory that a member takes on its way to Store, and in the sorted set.
func ScoredBytes(member int) int { return 3*member + 128 }
