package words

import (
	"cmp"
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// maxKeptBytes bounds the sets of documents that a Search keeps for tags, numbers and places.
const maxKeptBytes = 256 << 20

var (
	errTooLarge = errors.New("Query needs too much memory: it has too many conditions with many results")
	errNotWords = errors.New("words: the node is not one of words")
)

// Search is a Query on one part.
type Search struct {
	*Query
	x      *Index
	other  func(*query.Node) (*roaring.Bitmap, error)
	states []state // by the numbers of the steps
	kept   uint64

	// The document that is looked at.
	doc    uint32
	record *record
	looks  uint64 // calls of look
	held   int    // positions that were read of it
}

// state is what a step has in one part.
type state struct {
	known []known         // the terms that the part has, in their order
	docs  *roaring.Bitmap // of a step that is neither words nor made of other steps, once it is needed

	sorted    []known // the same as known by the numbers of the words, if they are many
	hits      []hit
	positions [][]uint32 // of an And: those of each child
	cursors   [][]uint32

	// The last result of has. Without it, each level of a nested phrase would evaluate the levels below it twice.
	look    uint64 // Search.looks at that time
	matches bool
	held    int // what the evaluation added to Search.held
}

type known struct {
	term int // its place in step.terms
	word uint32
}

// hit is a term that the document has.
type hit struct {
	term int
	use
}

// fewTerms is the number of terms up to which each is looked for in a record on its own.
const fewTerms = 8

// On returns the search in x, one of the parts of q. other returns the documents of x that match a node which
// q does not answer; the search only reads them.
func (q *Query) On(x *Index, other func(*query.Node) (*roaring.Bitmap, error)) *Search {
	s := &Search{Query: q, x: x, other: other, states: make([]state, len(q.steps))}
	for i, st := range q.steps {
		state := &s.states[i]
		for j, t := range st.terms {
			if number, ok := x.numbers.Get(t.text); ok {
				state.known = append(state.known, known{j, number})
			}
		}
		if len(state.known) > fewTerms {
			state.sorted = slices.Clone(state.known)
			slices.SortFunc(state.sorted, func(a, b known) int { return cmp.Compare(a.word, b.word) })
		}
		q.spend(1 + 10*len(st.terms))
	}
	return s
}

// Match returns the documents that match a node for which Answers is true.
func (s *Search) Match(n *query.Node) (*roaring.Bitmap, error) {
	if !s.Answers(n) {
		return nil, errNotWords
	}
	docs := s.match(s.byNode[n])
	if err := s.settle(); err != nil {
		return nil, err
	}
	return docs, nil
}

// match never returns nil. After an error its result has no meaning.
func (s *Search) match(st *step) *roaring.Bitmap {
	switch {
	case s.err != nil:
		return roaring.New()
	case st.isWords:
		return s.matchWords(st)
	case st.slop < 0:
		docs, err := s.other(st.node)
		if err != nil || docs == nil {
			s.fail(err)
			return roaring.New()
		}
		return docs
	}
	candidates := s.match(st.children[0])
	for _, c := range st.children[1:] {
		if candidates.IsEmpty() {
			return candidates
		}
		s.spend(1 + int(candidates.GetSizeInBytes()/64))
		candidates = roaring.And(candidates, s.match(c))
	}
	docs := roaring.New()
	candidates.Iterate(func(doc uint32) bool {
		if s.look(doc); s.isNear(st) {
			docs.Add(doc)
		}
		return s.spend(1)
	})
	return docs
}

func (s *Search) matchWords(st *step) *roaring.Bitmap {
	docs := roaring.New()
	var batch []uint32
	for _, k := range s.states[st.number].known {
		// Documents in ascending order are added fast to a set that has none yet.
		into := docs
		if !docs.IsEmpty() {
			into = roaring.New()
		}
		s.visit(s.x, k.word, st.terms[k.term].mask, func(doc uint32) bool {
			if batch = append(batch, doc); len(batch) == maxRun {
				into.AddMany(batch)
				batch = batch[:0]
			}
			return true
		})
		into.AddMany(batch)
		if batch = batch[:0]; into != docs {
			docs.Or(into)
			s.spend(int(docs.GetSizeInBytes() / 256))
		}
	}
	return docs
}

var noRecord record

// look turns to a document.
func (s *Search) look(doc uint32) {
	s.held = 0
	s.looks++
	if s.doc, s.record = doc, s.x.records.Get(doc); s.record == nil {
		s.record = &noRecord
	}
}

// hits returns the terms of a step that the document has, in their order. They are valid until the next call
// for the step.
func (s *Search) hits(st *step) []hit {
	state, r := &s.states[st.number], s.record
	state.hits = state.hits[:0]
	add := func(k known, u use) {
		if u.isIn(st.terms[k.term].mask) {
			state.hits = append(state.hits, hit{k.term, u})
		}
	}
	if state.sorted == nil || r.over != nil || len(r.entries) > 8*len(state.sorted) {
		s.spend(1 + len(state.known))
		for _, k := range state.known {
			if u, ok := r.useOf(k.word); ok {
				add(k, u)
			}
		}
		return state.hits
	}
	s.spend(1 + (len(state.sorted)+len(r.entries))/16)
	i := 0
	for _, k := range state.sorted {
		for i < len(r.entries) && r.entries[i].word < k.word {
			i++
		}
		if i < len(r.entries) && r.entries[i].word == k.word {
			add(k, r.use(i))
		}
	}
	slices.SortFunc(state.hits, func(a, b hit) int { return a.term - b.term })
	return state.hits
}

// docs returns the documents of a step that package search answers, and keeps them.
func (s *Search) docs(st *step) *roaring.Bitmap {
	state := &s.states[st.number]
	if state.docs == nil {
		state.docs = s.match(st)
		// By its size in bytes, the error would depend on the history of the set.
		if s.kept += min(2*state.docs.GetCardinality(), uint64(s.x.stats.Documents)/8); s.kept > maxKeptBytes {
			s.fail(errTooLarge)
		}
	}
	return state.docs
}

// has reports whether the document matches a step.
func (s *Search) has(st *step) bool {
	if !s.spend(1) {
		return false
	}
	state := &s.states[st.number]
	if state.look != s.looks {
		before := s.held
		state.matches = s.evaluate(st)
		state.look, state.held = s.looks, s.held-before
	} else if s.OldLimits {
		s.hold(state.held)
	}
	return state.matches
}

func (s *Search) evaluate(st *step) bool {
	switch kind := st.node.Kind; {
	case st.isWords:
		return len(s.hits(st)) > 0
	case kind == query.All || kind == query.Optional:
		return true
	case kind == query.Not:
		return !s.has(st.children[0])
	case kind == query.And:
		for _, c := range st.children {
			if !s.has(c) {
				return false
			}
		}
		return st.slop < 0 || s.isNear(st)
	case len(st.children) > 0:
		return slices.ContainsFunc(st.children, s.has)
	}
	return s.docs(st).Contains(s.doc)
}
