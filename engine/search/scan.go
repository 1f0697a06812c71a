package search

import "github.com/laurocaetano/foxtail/engine/search/words"

// Stored gives the values that an index keeps for one document, so that its reader need not open the document.
type Stored interface {
	// Number returns the first number of a NUMERIC field.
	Number(f *Field) (n float64, ok bool)
	// Text returns the value by which a SORTABLE field of another type is sorted. The bytes never change.
	Text(f *Field) (text []byte, ok bool)
}

type storedDocument struct {
	x   *Index
	doc uint32
}

func (s *storedDocument) Number(f *Field) (float64, bool) {
	return s.x.fields[f.position].numbers.first(s.doc)
}

func (s *storedDocument) Text(f *Field) ([]byte, bool) {
	return s.x.fields[f.position].sorted.get(s.doc)
}

// Stored returns the values of the document with a key, or nil. They are valid until the index changes.
func (x *Index) Stored(key []byte) Stored {
	if doc, ok := x.keys.find(key); ok {
		return &storedDocument{x, doc}
	}
	return nil
}

// Nearest returns the K of a KNN query. ok is false for another query.
func (r *Request) Nearest() (k int64, ok bool) {
	if !r.asksNearest() {
		return 0, false
	}
	return r.Query.Nearest.K, true
}

// NormalizesScores reports whether the scores of hits are still to be divided by the best score of all shards.
func (r *Request) NormalizesScores() bool { return r.WithScores && r.scoring == words.BM25STDNorm }

// Scan calls each for all documents that a request finds, whatever its LIMIT and SORTBY; for KNN, for the K nearest.
// The order depends on the history of the parts. A hit has a score if the request has WITHSCORES. The arguments of each
// are valid during the call, and the key of the hit stays valid. An error of each ends the scan.
func Scan(parts []*Index, request *Request, env Env, each func(*Hit, Stored) error) error {
	r, m := new(Request), newMeter(env)
	*r = *request
	r.Offset, r.Count, r.SortBy = 0, 1, nil
	searchers, err := prepareSearchers(r, parts, m, r.WithScores || r.hasWords())
	if err == nil {
		err = prepareVectors(r, searchers, env)
	}
	if err != nil {
		return err
	}
	total := 0
	for _, s := range searchers {
		s.found = s.findAll(r)
		defer s.found.release()
		total += s.found.count()
	}
	if k, ok := r.Nearest(); total > 0 && (!ok || k > 0) && m.err == nil {
		if r.yields != nil {
			narrowByDistances(r, searchers)
		}
		if r.WithScores {
			m.fail(prepareScores(r, searchers, env.Counts))
		}
		scanFound(&ranking{meter: m, r: r, searchers: searchers}, each)
	}
	m.flush()
	return m.err
}

func scanFound(k *ranking, each func(*Hit, Stored) error) {
	h := &rankedHit{Hit: Hit{Distances: make([]Distance, len(k.r.yields))}}
	stored := new(storedDocument)
	for part, s := range k.searchers {
		h.Part, stored.x = part, s.x
		for doc := range s.found.all {
			if !k.spend(4) {
				return
			}
			h.doc, stored.doc, h.Key = doc, doc, s.x.keys.key(doc)
			if k.r.WithScores {
				h.Score = k.score(h)
			}
			for i := range h.Distances {
				h.Distances[i] = s.yielded(k.r, i, doc)
			}
			if k.err == nil {
				k.fail(each(&h.Hit, stored))
			}
		}
	}
}
