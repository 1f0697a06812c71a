package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// In some runs all nodes begin with the Level of a released version, and are updated one after the other, some of them
// in two steps.

// guard is a script whose effect depends on the feature level. It sets a key, deletes the key with DELIFEQ (added in
// level 2), and returns its argument. The nodes' states diverge if one node enables DELIFEQ before the others.
const guard = "redis.call('SET', KEYS[1], '') redis.pcall('DELIFEQ', KEYS[1], '') return ARGV[1]"

// lossReportLevel is the level of the first version that reports a loss of entries, as C13 requires.
const lossReportLevel = 6

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.updates {
			return nil
		}
		released := 1 + w.rng("released", 0).IntN(engine.Level-1)
		if w.mode.loses() {
			released = max(released, lossReportLevel)
		}
		for _, p := range w.procs[:w.size] {
			p.level = released
		}
		return levelWatch{w}
	})
}

// levelWatch checks that the cluster eventually uses the highest feature level that all members support.
type levelWatch struct{ w *world }

func (levelWatch) start() {}

func (l levelWatch) end() {
	l.w.until("all use the level that all know", settleLimit, func() bool {
		lowest := l.w.lowestLevel(nil)
		for _, p := range l.w.procs {
			if p.used && (!p.member() || p.node.Level() != lowest) {
				return false
			}
		}
		return true
	})
}

func (levelWatch) check() {}

// lowestLevel returns the highest feature level that all running members support, ignoring the given node.
func (w *world) lowestLevel(but *proc) int {
	lowest := engine.Level
	for _, p := range w.procs {
		if p != but && p.member() {
			lowest = min(lowest, p.level)
		}
	}
	return lowest
}

// update occasionally restarts a node with a newer version. While another node still runs an older version, update may
// instead roll a node back to that version, or remove the last old node.
func (w *world) update(r *rand.Rand) {
	f := w.faults
	if r.IntN(10) > 0 || f.changing > 0 || !w.levelsKnown() {
		return
	}
	p := f.any(r)
	if !f.mayDie(p) {
		return
	}

	lowest := w.lowestLevel(p)
	if p.level < lowest && r.IntN(2) == 0 && f.mayLose(p) {
		// The feature level must rise once this last old node has left all groups.
		via := f.any(r)
		id := p.stats.NodeID
		f.change(via, func(done func(error)) { via.node.RemoveMember(id, done) })
		return
	}

	switch {
	case p.level < engine.Level && (p.level <= lowest || r.IntN(2) == 0):
		p.level += 1 + r.IntN(engine.Level-p.level)
	case lowest < p.level && !w.hasLeftLevel(lowest):
		p.level = lowest
	default:
		return
	}

	w.stats.Updates++
	w.trace.add(p.i, "update", "to level %d", p.level)
	f.changing++ // another old node must stay until all nodes know this node's new version
	p.crash(false)
	p.restartAfter(between(r, 0, time.Second))
	f.whenTrue(w.levelsKnown, func() {
		f.changing--
		f.changedAt = w.now
	})
}

// hasLeftLevel reports whether a node knows that all members support a higher level, as after the removal of the last
// older node. From then on, no node can go back to that level.
func (w *world) hasLeftLevel(level int) bool {
	return slices.ContainsFunc(w.procs, func(p *proc) bool {
		if p.node == nil {
			return false
		}
		waiting, _ := p.node.WaitingLevel()
		return max(waiting, p.node.Level()) > level
	})
}

// levelsKnown reports whether all nodes run, and know which version each of them has.
func (w *world) levelsKnown() bool {
	levels := map[string]int{}
	for _, p := range w.procs {
		if p.used {
			levels[p.stats.NodeID] = p.level
		}
	}
	for _, p := range w.procs {
		if p.used && !p.member() {
			return false
		}
		if p.used && len(p.stats.Members) != len(levels) { // a node was removed, and may not know it yet
			return false
		}
		for _, m := range p.stats.Members {
			if p.used && levels[m.ID] != m.Level {
				return false
			}
		}
	}
	return true
}

// refusesLevel reports whether the cluster refuses a new member because its program is too old.
func (w *world) refusesLevel(p *proc) bool {
	via := w.member(p)
	if via == nil {
		return false
	}
	known := engine.Level
	for _, m := range via.stats.Members {
		known = min(known, m.Level)
	}
	return known > p.level
}
