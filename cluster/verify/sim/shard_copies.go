package sim

import (
	"bytes"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// A restore of one shard reopens the shard's state and detaches that state from its cluster. In runs with a second
// shard, the simulator takes such copies of both shards at once, and checks them (C36).

// copiesOneIn selects the entries after which the copies are checked, besides those that change a shard's ownership.
const copiesOneIn = 50

// checkCopies fails the run unless the copy of each shard has exactly the keys and values that the shard serves, and
// each key of the census is in a copy. Only a shard that reports a handover excuses a missing key.
func (w *world) checkCopies() {
	var copied []string
	isHandover := false
	for _, b := range w.checkers {
		m := b.latestMachine()
		if m == nil {
			return
		}

		served, detached := contentsOf(m.state()), contentsOf(m.detachedCopy())
		if !slices.Equal(served, detached) {
			w.failf("C36: after entry %d, shard %d serves %.300q, but its copy has %.300q",
				b.last, b.group, strings.Join(served, " "), strings.Join(detached, " "))
		}

		copied = append(copied, detached...)
		_, _, handsOver := m.state().Handover()
		isHandover = isHandover || handsOver
	}

	for _, a := range w.actors {
		x, isCensus := a.(*census)
		if !isCensus || isHandover {
			continue
		}
		for _, key := range x.keys[:x.created] {
			if !slices.Contains(copied, key) {
				w.failf("C36: the key %s is in the copy of no shard, and no shard reports a handover", key)
			}
		}
	}
}

// latestMachine returns a state machine that has applied exactly the group's entries so far, or nil.
func (b *stateChecker) latestMachine() *machine {
	for _, p := range b.w.procs {
		if !p.has(b.group) || !p.runs(b.group) || p.core == nil || p.core.IsBehind() {
			continue
		}
		if m := p.machines[b.group]; !m.stray && m.state().Applied() == b.last {
			return m
		}
	}
	return nil
}

// detachedCopy returns the state with which a restore of this shard alone would start a new cluster.
func (m *machine) detachedCopy() *engine.Engine {
	s := m.state().Snapshot()
	defer s.Release()
	var file bytes.Buffer
	if _, err := s.WriteTo(&file); err != nil {
		m.p.w.failf("node %d: snapshot: %v", m.p.i, err)
	}

	e, err := engine.Restore(m.p.engineOptions(), &file)
	if err != nil {
		m.p.w.failf("node %d: the snapshot cannot be reopened: %v", m.p.i, err)
	}
	e.Detach()
	return e
}

// contentsOf returns the keys of database 0 that an engine serves, each followed by its value if that is a string.
func contentsOf(e *engine.Engine) []string {
	var out answer
	e.ReadAs(nil) // The user of the last script or RANGE would hide keys.
	e.View(0, engine.Lookup([]byte("range")), bytesOf("RANGE", "-", "+", "VALUES"), 0, &out, 0)
	return out.parts[1:] // The first part is the array's length, or the error of a shard that lacks the database.
}
