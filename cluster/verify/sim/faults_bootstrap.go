package sim

import (
	"slices"
	"time"
)

// formWithLoss is like form. In some runs with a join list, it destroys one node as soon as any node would acknowledge
// a write, whether or not the destroyed node is a minority of the voters (C37).
func (w *world) formWithLoss() {
	r := w.rng("early loss", 0)
	isTolerant := w.lists && w.size >= 3 && !w.shards
	if !isTolerant || r.IntN(3) > 0 {
		w.form()
		return
	}

	isDestroyed := false
	var watch func()
	watch = func() {
		if !slices.ContainsFunc(w.procs, (*proc).takesWrites) {
			w.after(time.Millisecond, watch)
			return
		}

		// A write needs some time to reach a second node.
		w.after(4*w.cfg.netDelay+4*w.cfg.syncCost, func() {
			pick(r, w.procs[0], pick(r, w.faults.others()...)).wipe()
			isDestroyed = true
		})
	}
	watch()

	w.form()
	w.until("C37: the new cluster replaces a destroyed node", formLimit, func() bool { return isDestroyed && w.settled() })
}

// takesWrites reports whether the node is a member of a cluster that no longer waits for its voters.
func (p *proc) takesWrites() bool { return p.node != nil && !p.node.Joining() && !p.node.Forming }
