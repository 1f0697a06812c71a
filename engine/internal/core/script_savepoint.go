package core

import (
	"maps"
	"slices"
)

// scriptJournal lets a savepoint undo changes of the scriptStore, which the commands of a MULTI block can make.
type scriptJournal struct {
	savepoints int // savepoints is the number of unreleased savepoints.
	// undo holds one function for each change of the script cache since the outermost savepoint.
	undo   []func()
	shared bool // a savepoint has the maps of libraries and functions, so a change must copy them
}

// scriptSavepoint marks a state of the cached scripts and function libraries to which scriptStore.rollback can return.
type scriptSavepoint struct {
	depth, changes       int
	libraries, functions map[string]*library
}

func (s *scriptStore) savepoint() scriptSavepoint {
	j := &s.journal
	j.savepoints++
	j.shared = true
	return scriptSavepoint{j.savepoints - 1, len(j.undo), s.libraries, s.functions}
}

func (s *scriptStore) rollback(p *scriptSavepoint) {
	j := &s.journal
	for _, undo := range slices.Backward(j.undo[p.changes:]) {
		undo()
	}
	j.undo = slices.Delete(j.undo, p.changes, len(j.undo))
	s.libraries, s.functions, s.libraryBytes, j.shared = p.libraries, p.functions, -1, true
}

// release ends a savepoint, and all later ones.
func (s *scriptStore) release(p *scriptSavepoint) {
	j := &s.journal
	if j.savepoints = min(j.savepoints, p.depth); j.savepoints == 0 {
		j.undo = forget(j.undo)
		j.shared = false
	}
}

// beforeChange records whether and where a script is cached, so that a rollback can undo the coming change. It does
// nothing without a savepoint.
func (s *scriptStore) beforeChange(sha string) {
	if s.journal.savepoints == 0 {
		return
	}
	var script, previous *storedScript
	if el := s.bySHA[sha]; el != nil {
		script = el.Value.(*storedScript)
		if el.Prev() != nil {
			previous = el.Prev().Value.(*storedScript)
		}
	}
	s.journal.undo = append(s.journal.undo, func() {
		s.remove(sha)
		if script != nil {
			s.insertAfter(script, previous)
		}
	})
}

// insertAfter puts script back into the cache behind previous, or at the front of its list if previous is nil.
func (s *scriptStore) insertAfter(script, previous *storedScript) {
	list := s.loaded
	if script.loaded {
		s.loadedBytes += len(script.body) + scriptOverhead
	} else {
		list = s.evals
		s.evalBytes += len(script.body)
	}
	if previous == nil {
		s.bySHA[script.sha] = list.PushFront(script)
	} else {
		s.bySHA[script.sha] = list.InsertAfter(script, s.bySHA[previous.sha])
	}
}

// beforeFlush saves the script cache so that a rollback can undo SCRIPT FLUSH. No copy is needed, because a flush
// replaces the map and lists instead of modifying them.
func (s *scriptStore) beforeFlush() {
	if s.journal.savepoints == 0 {
		return
	}
	bySHA, evals, loaded, evalBytes, loadedBytes := s.bySHA, s.evals, s.loaded, s.evalBytes, s.loadedBytes
	s.journal.undo = append(s.journal.undo, func() {
		s.bySHA, s.evals, s.loaded, s.evalBytes, s.loadedBytes = bySHA, evals, loaded, evalBytes, loadedBytes
	})
}

func (s *scriptStore) unshareLibraries() {
	if s.journal.shared {
		s.libraries = maps.Clone(s.libraries)
		s.functions = maps.Clone(s.functions)
		s.journal.shared = false
	}
}
