package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/keyuse"
)

// TrackUse turns the recording of key accesses on or off. Pass false if the eviction policy needs no access
// statistics.
func (e *Engine) TrackUse(on bool) {
	switch {
	case !on:
		e.eviction.use = nil
	case e.eviction.use == nil:
		e.eviction.use = keyuse.New()
	}
}

// LFU holds a node's settings for counting key accesses under an LFU eviction policy.
type LFU struct {
	Selected                bool // the eviction policy is an LFU policy
	LogFactor, DecayMinutes int64
}

// SetLFU applies the LFU settings to eviction and OBJECT FREQ. Call it after TrackUse.
func SetLFU(e *Engine, lfu LFU) {
	e.eviction.showsCounts = lfu.Selected
	if e.eviction.use != nil {
		e.eviction.use.Tune(lfu.LogFactor, lfu.DecayMinutes)
	}
}

// used records a read or write of key in the access statistics for eviction.
func (c *Call) used(key []byte) {
	if u := c.e.eviction.use; u != nil {
		u.MakeRoom(c.space().Len(), c.e.memory.ownLimit.Bytes)
		u.Note(c.space().Hash(key), keyuse.Tick(max(c.nowMs, c.shownMs)), !c.applying)
	}
}

// TakeUsed returns the hashes of the keys that were read on this node since the last call of TakeUsed.
func (e *Engine) TakeUsed() (hashes []uint32) {
	if e.eviction.use == nil {
		return nil
	}
	return e.eviction.use.TakeNews()
}

// Used adds key reads from another node to the access statistics for eviction. hashes is the result of TakeUsed on
// that node.
func (e *Engine) Used(hashes []uint32, nowMs int64) {
	if e.eviction.use != nil {
		e.eviction.use.MakeRoom(0, 0)
		for _, h := range hashes {
			e.eviction.use.Note(h, keyuse.Tick(nowMs), false)
		}
	}
}

var _ = Register("object|freq", 3, ReadOnly|CatKeyspace, cmdObjectFreq, KeyAt(2, KeyRO))

// cmdObjectFreq implements OBJECT FREQ with this node's access count. Inside a log entry it replies with an error,
// because the counts differ between nodes and an entry must give the same reply on all nodes.
func cmdObjectFreq(c *Call) {
	key, ev := c.Args[2], &c.e.eviction
	switch _, found := c.findIn(c.db, key); {
	case !found:
		c.Null()
	case c.applying && c.Level() >= feature.ObjectFreqError:
		c.Err("ERR access frequencies differ between nodes: send OBJECT FREQ outside of scripts and transactions")
	case c.applying || !ev.showsCounts || ev.use == nil:
		c.Err("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when " +
			"switching between policies at runtime LRU and LFU data will take some time to adjust.")
	default:
		count, _ := ev.use.Of(c.space().Hash(key), keyuse.Tick(max(c.nowMs, c.shownMs)))
		c.Int(int64(count))
	}
}
