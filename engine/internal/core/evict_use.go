package core

import "github.com/laurocaetano/foxtail/engine/internal/keyuse"

// TrackUse makes the engine note when keys are used; on is false where no policy asks for it.
func (e *Engine) TrackUse(on bool) {
	switch {
	case !on:
		e.eviction.use = nil
	case e.eviction.use == nil:
		e.eviction.use = keyuse.New()
	}
}

// LFU has the directives of a node for counting how often keys are used.
type LFU struct {
	Selected                bool // the eviction policy is an LFU policy
	LogFactor, DecayMinutes int64
}

// SetLFU applies the directives. Call it after TrackUse.
func SetLFU(e *Engine, lfu LFU) {
	if e.eviction.showsCounts = lfu.Selected; e.eviction.use != nil {
		e.eviction.use.Tune(lfu.LogFactor, lfu.DecayMinutes)
	}
}

// used notes that a call looks a key up or changes it.
func (c *Call) used(key []byte) {
	if u := c.e.eviction.use; u != nil {
		u.MakeRoom(c.space().Len(), c.e.memory.ownLimit.Bytes)
		u.Note(c.space().Hash(key), keyuse.Tick(max(c.nowMs, c.shownMs)), !c.applying)
	}
}

// TakeUsed returns the hashes of the keys that were read here since the last call.
func (e *Engine) TakeUsed() (hashes []uint32) {
	if e.eviction.use == nil {
		return nil
	}
	return e.eviction.use.TakeNews()
}

// Used notes that another node has read keys.
func (e *Engine) Used(hashes []uint32, nowMs int64) {
	if e.eviction.use != nil {
		e.eviction.use.MakeRoom(0, 0)
		for _, h := range hashes {
			e.eviction.use.Note(h, keyuse.Tick(nowMs), false)
		}
	}
}

var _ = Register("object|freq", 3, ReadOnly|CatKeyspace, cmdObjectFreq, KeyAt(2, KeyRO))

// cmdObjectFreq replies with this node's count. A log entry must give the same reply on all nodes, so it gets none.
func cmdObjectFreq(c *Call) {
	key, ev := c.Args[2], &c.e.eviction
	switch _, found := c.findIn(c.db, key); {
	case !found:
		c.Null()
	case c.applying && c.Level() >= 5:
		c.Err("ERR access frequencies differ between nodes: send OBJECT FREQ outside of scripts and transactions")
	case c.applying || !ev.showsCounts || ev.use == nil:
		c.Err("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when " +
			"switching between policies at runtime LRU and LFU data will take some time to adjust.")
	default:
		count, _ := ev.use.Of(c.space().Hash(key), keyuse.Tick(max(c.nowMs, c.shownMs)))
		c.Int(int64(count))
	}
}
