package core

import (
	linked "container/list"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/lua"
)

// scriptStore has the cached scripts and the function libraries. It is part of the state.
type scriptStore struct {
	bySHA map[string]*linked.Element // of *storedScript
	// evals has the scripts of EVAL, the last used first; the least used ones are dropped when there
	// are too many. loaded has those of SCRIPT LOAD in their order, which stay until SCRIPT FLUSH.
	evals, loaded *linked.List
	evalBytes     int
	loadedBytes   int // loadedBytes is the size of the SCRIPT LOAD scripts, including scriptOverhead for each.
	libraryBytes  int // libraryBytes caches the size of the libraries. It is -1 if the size must be recomputed.

	libraries map[string]*library
	functions map[string]*library // by name in lower case

	journal scriptJournal
}

type storedScript struct {
	sha    string
	body   string
	loaded bool
}

// library is a set of functions with the code that registers them.
type library struct {
	name, code string
	functions  []lua.FunctionInfo // sorted by name
	// byName indexes the functions by lower-case name. If names differ only in case, the first wins.
	byName map[string]*lua.FunctionInfo
}

const (
	evalsMax     = 500 // as many scripts as Redis keeps from EVAL
	evalBytesMax = 8 << 20
)

func (s *scriptStore) init() {
	s.flushScripts()
	s.flushLibraries()
}

func (s *scriptStore) flushScripts() {
	s.beforeFlush()
	s.bySHA = map[string]*linked.Element{}
	s.evals = linked.New()
	s.loaded = linked.New()
	s.evalBytes = 0
	s.loadedBytes = 0
}

func (s *scriptStore) flushLibraries() {
	s.libraries, s.functions, s.libraryBytes = map[string]*library{}, map[string]*library{}, 0
}

// scriptOverhead is about the memory of a script or function beside its text.
const scriptOverhead = 256

// bytes returns the memory of the function libraries and the SCRIPT LOAD scripts. Scripts cached by EVAL are excluded,
// because they have their own limit.
func (s *scriptStore) bytes() int {
	if s.libraryBytes < 0 {
		s.libraryBytes = 0
		for _, l := range s.libraries {
			s.libraryBytes += len(l.code) + len(l.functions)*scriptOverhead
		}
	}
	return s.loadedBytes + s.libraryBytes
}

func (s *scriptStore) body(sha string) (string, bool) {
	el := s.bySHA[sha]
	if el == nil {
		return "", false
	}
	return el.Value.(*storedScript).body, true
}

// used marks a script that EVAL has cached as the most recently used, so that it is evicted last.
func (s *scriptStore) used(sha string) {
	if el := s.bySHA[sha]; el != nil && !el.Value.(*storedScript).loaded && el != s.evals.Front() {
		s.beforeChange(sha)
		s.evals.MoveToFront(el)
	}
}

// keep caches a script that EVAL has run, and returns how many least recently used scripts were evicted to make room.
func (s *scriptStore) keep(sha, body string) (dropped uint64) {
	if s.bySHA[sha] != nil {
		s.used(sha)
		return 0
	}
	s.beforeChange(sha)
	s.bySHA[sha] = s.evals.PushFront(&storedScript{sha: sha, body: body})
	s.evalBytes += len(body)
	for s.evals.Len() > evalsMax || s.evalBytes > evalBytesMax && s.evals.Len() > 1 {
		old := s.evals.Back().Value.(*storedScript)
		s.beforeChange(old.sha)
		s.remove(old.sha)
		dropped++
	}
	return dropped
}

// load stores a script until SCRIPT FLUSH.
func (s *scriptStore) load(sha, body string) {
	if el := s.bySHA[sha]; el != nil && el.Value.(*storedScript).loaded {
		return
	}
	s.beforeChange(sha)
	s.remove(sha)
	s.bySHA[sha] = s.loaded.PushBack(&storedScript{sha: sha, body: body, loaded: true})
	s.loadedBytes += len(body) + scriptOverhead
}

// remove removes a script, if it is cached.
func (s *scriptStore) remove(sha string) {
	el := s.bySHA[sha]
	if el == nil {
		return
	}
	delete(s.bySHA, sha)
	if old := el.Value.(*storedScript); old.loaded {
		s.loaded.Remove(el)
		s.loadedBytes -= len(old.body) + scriptOverhead
	} else {
		s.evals.Remove(el)
		s.evalBytes -= len(old.body)
	}
}

// addLibrary stores a library. REQUIRES: its name and those of its functions are free.
func (s *scriptStore) addLibrary(l *library) {
	s.unshareLibraries()
	s.libraries[l.name], s.libraryBytes = l, -1
	for _, f := range l.functions {
		s.functions[strings.ToLower(f.Name)] = l
	}
	if l.byName != nil { // other stores may share the library
		return
	}
	l.byName = make(map[string]*lua.FunctionInfo, len(l.functions))
	for i, f := range slices.Backward(l.functions) {
		l.byName[strings.ToLower(f.Name)] = &l.functions[i]
	}
}

func (s *scriptStore) removeLibrary(l *library) {
	s.unshareLibraries()
	delete(s.libraries, l.name)
	s.libraryBytes = -1
	for _, f := range l.functions {
		delete(s.functions, strings.ToLower(f.Name))
	}
}

// sorted returns the libraries in the order of their names.
func (s *scriptStore) sorted() []*library {
	out := make([]*library, 0, len(s.libraries))
	for _, l := range s.libraries {
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b *library) int { return strings.Compare(a.name, b.name) })
	return out
}
