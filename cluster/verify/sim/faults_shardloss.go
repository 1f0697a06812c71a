package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

func init() {
	disasters = append(disasters, disaster{fault{"lose all nodes of a shard but one, and recover that", 1, loseShard},
		true})
}

// loseShard permanently destroys all nodes of a shard except one survivor, possibly during a database move. The
// survivor's log may be behind. An operator recovers the survivor, and new nodes join it. Each part of the database
// must then have exactly one owner, which endMoves checks.
func loseShard(f *faults, r *rand.Rand) bool {
	w := f.w
	suitsRun := w.shards && w.size >= 3 && w.mode != Memory
	if !suitsRun {
		return false
	}
	if f.isChanging() || w.now < f.alone || !w.led() {
		return false
	}
	for _, o := range f.others() {
		if !o.ready() || o.node.Joining() {
			return false
		}
	}

	p := pick(r, f.others()...)
	f.changing++
	// The second factor lets the survivor stay up to date in half of the cases.
	behind := between(r, 0, 2*time.Second) * time.Duration(r.IntN(2))
	for _, o := range f.others(p) {
		if behind > 0 {
			f.stallFor(o, p, behind)
		}
	}

	f.later(behind, func() {
		f.changing--
		f.changedAt = w.now
		lost := slices.DeleteFunc(f.others(p), func(o *proc) bool { return !o.has(p.group()) })
		if !w.outlives(lost) {
			return
		}

		f.strikeAll(lost)
		for _, o := range lost {
			o.replaceDisk()
		}
		w.after(between(r, 0, time.Second), func() { w.recoverShard(p, lost) })
	})
	return true
}

// outlives reports whether the metadata group keeps a running majority without the given nodes. The group's voters may
// still include a node that was replaced earlier.
func (w *world) outlives(lost []*proc) bool {
	voters := w.votersOf(0)
	left := 0
	for _, o := range w.faults.others(lost...) {
		if o.node != nil && slices.Contains(voters, o.node.Number) {
			left++
		}
	}
	return 2*left > len(voters)
}

// recoverShard acts as the operator: it makes p the only voter of its shard, and starts new nodes in place of the lost
// nodes.
func (w *world) recoverShard(p *proc, lost []*proc) {
	if p.node == nil || p.paused > 0 {
		w.after(100*time.Millisecond, func() { w.recoverShard(p, lost) })
		return
	}
	p.crash(false)
	if p.recover() {
		p.start("join")
	}
	for _, o := range lost {
		o.restartAfter(0)
	}
}

// Disown makes a recovered shard give up the data that other shards now own. The state changes without a log entry, so
// Disown also resets the checker's record of that state.
func (m *machine) Disown(cut bool, of func(db int, last uint64) (uint64, bool)) {
	e := m.state()
	e.Disown(cut, of)
	delete(m.checker.states, e.Applied())
	m.checker.noteOwned(e)
}
