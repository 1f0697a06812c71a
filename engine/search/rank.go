package search

import (
	"bytes"
	"errors"
	"math/bits"
	"sync"
)

// ranking picks the best hits among the documents that were found.
//
// A page knows its least key and the bounds of its values, and so the best hit that it could hold. Pages are visited
// in the order of these promises, until the next one is no better than the worst hit so far. For ten hits among a
// million documents, that is a few pages. Scores have no bounds: where they decide, all documents are looked at.
type ranking struct {
	*meter
	r         *Request
	searchers []*searcher
	document  func(part int, key []byte) Document
	byScore   bool // scores decide the order

	size   int
	hits   []rankedHit // once there are size of them, a heap with the worst at 0
	loaded reading
	loose  Field // the field of SORTBY, as it is read from documents
}

type rankedHit struct {
	Hit
	doc uint32 // in a promise, the page
}

var errNoDocuments = errors.New("SORTBY of this field needs the documents, which are not at hand")

var freePromises = sync.Pool{New: func() any { return new([]rankedHit) }}

func newRanking(r *Request, searchers []*searcher, document func(int, []byte) Document) *ranking {
	k := &ranking{meter: searchers[0].meter, r: r, searchers: searchers, document: document,
		byScore: r.scoresDecide(), size: r.Offset + r.Count}
	if f := r.SortBy; f != nil && !f.isSorted() {
		k.loose = f.asLoaded()
	}
	return k
}

// isSorted reports whether the index has the values by which the field is sorted.
func (f *Field) isSorted() bool { return f.Sortable || f.Type == NumericField }

// asLoaded returns a field that reads the sort value of f from a document, where it counts as it is written.
func (f *Field) asLoaded() Field {
	loaded := *f
	loaded.Sortable, loaded.Unnormalized, loaded.Separator = true, true, 0
	return loaded
}

func (k *ranking) best() []Hit {
	hasBounds := k.r.SortBy == nil && !k.byScore || k.r.SortBy != nil && k.r.SortBy.isSorted()
	promises := freePromises.Get().(*[]rankedHit)
	for part, s := range k.searchers {
		for page, mask := range s.found.pages {
			if hasBounds && countOnes(mask[:]) > 2 {
				*promises = append(*promises, k.promise(part, page))
			} else {
				k.visit(part, page)
			}
			if !k.spend(4) {
				break
			}
		}
	}
	k.visitInOrder(*promises)
	clear(*promises)
	*promises = (*promises)[:0]
	freePromises.Put(promises)
	return k.sorted()
}

// promise returns a hit that comes before all documents of a page, or is the first of them.
func (k *ranking) promise(part int, page uint32) rankedHit {
	x := k.searchers[part].x
	h := rankedHit{Hit{Key: x.keys.names.pages.read(page).least, Part: part}, page}
	if k.r.SortBy == nil {
		return h
	}
	fx := &x.fields[k.r.SortBy.position]
	if p := fx.sorted.pages.read(page); p != nil {
		if h.Sort = (SortValue{IsSet: true, Text: p.least}); k.r.Descending {
			h.Sort.Text = p.greatest
		}
	} else if p := fx.numbers.pages.read(page); p != nil && k.r.SortBy.Type == NumericField {
		if h.Sort = (SortValue{IsSet: true, Number: p.least}); k.r.Descending {
			h.Sort.Number = p.greatest
		}
	}
	return h
}

func (k *ranking) visitInOrder(promises []rankedHit) {
	for i := len(promises)/2 - 1; i >= 0; i-- {
		k.sink(promises, i, -1)
	}
	for len(promises) > 0 && k.spend(2*bits.Len(uint(len(promises)))) {
		next := &promises[0]
		if len(k.hits) == k.size && k.r.compare(&next.Hit, &k.hits[0].Hit) > 0 {
			return
		}
		k.visit(next.Part, next.doc)
		*next, promises = promises[len(promises)-1], promises[:len(promises)-1]
		k.sink(promises, 0, -1)
	}
}

// visit offers the documents that were found in a page.
func (k *ranking) visit(part int, page uint32) {
	s, f := k.searchers[part], k.r.SortBy
	keys := s.x.keys.names.pages.read(page)
	for doc := range ones(s.found.page(page)[:], page*pageSize) {
		h := rankedHit{Hit{Part: part}, doc}
		switch {
		case f == nil:
			if k.byScore {
				h.Score = k.score(&h)
			}
		case f.Type == NumericField:
			h.Sort.Number, h.Sort.IsSet = s.x.fields[f.position].numbers.first(doc)
		case f.Sortable:
			h.Sort.Text, h.Sort.IsSet = s.x.fields[f.position].sorted.get(doc)
		default:
			h.Sort = k.load(part, s.x.keys.key(doc))
		}
		// Without its key, a hit comes first among its equals. If it is too late even so, the key is not fetched.
		if len(k.hits) < k.size || k.r.compare(&h.Hit, &k.hits[0].Hit) <= 0 {
			h.Key, _ = keys.get(doc)
			k.offer(&h)
		}
		if !k.spend(2 + len(h.Sort.Text)/64) {
			return
		}
	}
}

func (k *ranking) score(h *rankedHit) float64 {
	s := k.searchers[h.Part]
	own, ok := s.x.scores.first(h.doc)
	if !ok {
		own = s.x.def.Score
	}
	score, err := s.scorer.Score(h.doc, own)
	k.fail(err)
	return score
}

// load reads a sort value from its document. The text is valid until the next call.
func (k *ranking) load(part int, key []byte) SortValue {
	if k.document == nil {
		k.fail(errNoDocuments)
		return SortValue{}
	}
	k.spend(100)
	doc := k.document(part, key)
	if doc == nil {
		return SortValue{}
	}
	k.loaded.bytes = k.loaded.bytes[:0]
	var v fieldValues
	k.fail(k.loaded.readField(k.r.Definition, &k.loose, doc, &v)) // the same values have been indexed
	return SortValue{IsSet: v.hasSort, Text: v.sortText}
}

func (k *ranking) offer(h *rankedHit) {
	isFull := len(k.hits) == k.size
	if isFull && k.r.compare(&h.Hit, &k.hits[0].Hit) > 0 {
		return
	}
	if k.loose.Sortable {
		h.Sort.Text = bytes.Clone(h.Sort.Text)
	}
	k.spend(2 * bits.Len(uint(len(k.hits))))
	if isFull {
		k.hits[0] = *h
		k.sink(k.hits, 0, 1)
	} else if k.hits = append(k.hits, *h); len(k.hits) == k.size {
		k.makeHeap()
	}
}

func (k *ranking) makeHeap() {
	for i := len(k.hits)/2 - 1; i >= 0 && k.spend(4); i-- {
		k.sink(k.hits, i, 1)
	}
}

// sink restores a heap below i. With sign 1 the hit that comes last is at the top, with -1 the one that comes first.
func (k *ranking) sink(heap []rankedHit, i, sign int) {
	for {
		child := 2*i + 1
		if child+1 < len(heap) && sign*k.r.compare(&heap[child+1].Hit, &heap[child].Hit) > 0 {
			child++
		}
		if child >= len(heap) || sign*k.r.compare(&heap[child].Hit, &heap[i].Hit) <= 0 {
			return
		}
		heap[i], heap[child], i = heap[child], heap[i], child
	}
}

// sorted empties the heap from its end, in steps that can be counted.
func (k *ranking) sorted() []Hit {
	if len(k.hits) < k.size {
		k.makeHeap()
	}
	hits := make([]Hit, len(k.hits))
	for n := len(hits) - 1; n >= 0 && k.spend(2*bits.Len(uint(n))); n-- {
		if k.r.WithScores && !k.byScore {
			k.hits[0].Score = k.score(&k.hits[0])
		}
		hits[n], k.hits[0] = k.hits[0].Hit, k.hits[n]
		k.sink(k.hits[:n], 0, 1)
	}
	return hits
}
