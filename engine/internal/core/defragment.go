package core

import "github.com/laurocaetano/foxtail/engine/internal/relocate"

// defragmenter runs the passes that relocate the objects of all databases. It holds no replicated state.
type defragmenter struct {
	pass         relocate.Pass
	running      bool
	db, position int // the position of the running pass
	overrunBytes int // by how much a large value has exceeded the budget; the next calls do less

	snapshots int // the number of unreleased results of Engine.Snapshot
}

// BeginDefragment begins a pass that moves a part of the collections and documents into the holes of Go's heap. The
// first garbage collection after the pass frees the emptied memory. BeginDefragment returns false if the previous pass
// has not ended.
func (b *Bounds) BeginDefragment() bool { return b.defragmenter.begin() }

// Defragment continues the running pass, if there is one, by visiting values of about budget bytes. It reports whether
// another call could continue at once. The pass waits while a Snapshot or a ReadView of any database exists, because
// COPY makes databases share the parts of a value. Defragment changes no replicated state. Don't call it during Apply.
func (b *Bounds) Defragment(budget int) (more bool) {
	d := &b.defragmenter
	if d.snapshots > 0 || len(b.viewSnapshots.bySpace) > 0 {
		d.releaseMemory()
		return false
	}
	return d.advance(b.memory.data, budget)
}

// begin starts a defragmentation pass. It returns false if a pass is already running.
func (d *defragmenter) begin() bool {
	wasRunning := d.running
	d.running = true
	return !wasRunning
}

// advance continues the running pass by relocating about budget bytes, and reports whether the pass has more to do.
func (d *defragmenter) advance(data *dataset, budget int) (more bool) {
	if !d.running {
		return false
	}

	// A large value can exceed the budget. That excess is deducted from the following calls.
	budget -= d.overrunBytes
	d.overrunBytes = 0
	for ; d.db < data.dbsInUse; d.db++ {
		if space := data.dbs[d.db].space; space != nil {
			if d.position, budget = space.Relocate(&d.pass, d.position, budget); budget <= 0 {
				d.overrunBytes = -budget
				return true
			}
		}
		d.position = 0
	}

	d.running = false
	d.db, d.position = 0, 0
	d.pass.Next()
	return false
}

// releaseMemory drops the memory that an interrupted defragmentation pass holds, so that the pass does not keep deleted
// values from being garbage collected.
func (d *defragmenter) releaseMemory() { d.pass.Unplug() }

// countSnapshot notes that a Snapshot was taken if sign is 1, or released if sign is -1.
func (d *defragmenter) countSnapshot(sign int) { d.snapshots += sign }
