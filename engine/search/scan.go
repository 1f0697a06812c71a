package search

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/search/words"
)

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

// Walk iterates over the keyspace of an index part, which is faster than looking up each document. It passes batches
// of the keys that have the given prefix and the index's value type to visit, until visit returns false. found is the
// number of matches. If that is too small to justify the iteration, Walk visits nothing and returns false.
type Walk func(part, found int, prefix []byte, visit func(keys [][]byte) bool) bool

// Scan invokes the callback each for every document that matches the request, ignoring LIMIT and SORTBY. For KNN, it
// reports the K nearest documents. The order depends on the history of the indexes. Hits have scores if the request
// has WITHSCORES. An error from the callback ends the scan.
//
// The callback's arguments are valid only during the call, except that a hit's key lives as long as the keys that walk
// supplies. The Stored argument can be nil when walk is used. walk may be nil.
func Scan(parts []*Index, request *Request, env Env, walk Walk, each func(*Hit, Stored) error) error {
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

	k, asksNearest := r.Nearest()
	hasHits := total > 0 && (!asksNearest || k > 0)
	if hasHits && m.err == nil {
		if r.yields != nil {
			narrowByDistances(r, searchers)
		}
		if r.WithScores {
			m.fail(prepareScores(r, searchers, env.Counts))
		}

		scan := scanner{ranking: ranking{meter: m, r: r, searchers: searchers}, each: each}
		scan.hit.Distances = make([]Distance, len(r.yields))
		for _, s := range searchers {
			scan.scanPart(s, walk)
		}
	}

	m.flush()
	return m.err
}

type scanner struct {
	ranking
	each   func(*Hit, Stored) error
	hit    rankedHit
	stored storedDocument
}

// scanPart reports the matches of one index part. If at least a quarter of the documents match, it tries to walk the
// keyspace, which is faster than looking up each document. walk returns false to decline.
func (k *scanner) scanPart(s *searcher, walk Walk) {
	k.hit.Part, k.stored.x = s.part, s.x
	if found, d := s.found.count(), s.x.def; walk != nil && 4*found >= s.x.docs.len() && k.err == nil {
		prefix := sharedPrefix(d.Prefixes)
		visit := func(keys [][]byte) bool { return k.reportFound(s, keys) }
		hasAllKeys := d.filter == nil && s.x.failures.count == 0 && slices.Equal(d.Prefixes, []string{string(prefix)})
		matchesAllKeys := hasAllKeys && found == s.x.docs.len()
		needsOnlyKeys := !k.r.WithScores && k.r.yields == nil
		if matchesAllKeys && needsOnlyKeys {
			visit = k.reportAll
		}

		if walk(s.part, found, prefix, visit) {
			return
		}
	}

	for doc := range s.found.all {
		if !k.spend(4) {
			return
		}
		k.report(s, doc)
	}
}

// reportAll passes every key to the scan's callback, for queries that match all keys. It skips the index lookups,
// whose cache misses take a third of the time of a scan. It returns false after an error.
func (k *scanner) reportAll(keys [][]byte) bool {
	k.spend(4)
	for i := 0; i < len(keys) && k.spend(4); i++ {
		k.hit.Key = keys[i]
		k.fail(k.each(&k.hit.Hit, nil))
	}
	return k.err == nil
}

func (k *scanner) reportFound(s *searcher, keys [][]byte) bool {
	k.spend(4)
	if len(keys) > 0 {
		s.x.Prefetch(keys)
	}
	for _, key := range keys {
		if doc, ok := s.x.keys.find(key); k.spend(10+len(key)/32) && ok && s.found.has(doc) {
			k.report(s, doc)
		}
	}
	return k.err == nil
}

func (k *scanner) report(s *searcher, doc uint32) {
	h := &k.hit
	h.doc, k.stored.doc, h.Key = doc, doc, s.x.keys.key(doc)
	if k.r.WithScores {
		h.Score = k.score(h)
	}
	for i := range h.Distances {
		h.Distances[i] = s.yielded(k.r, i, doc)
	}
	if k.err == nil {
		k.fail(k.each(&h.Hit, &k.stored))
	}
}

// sharedPrefix returns a common prefix of the given strings, of at most 256 bytes. It returns nil for more than 64
// strings.
func sharedPrefix(prefixes []string) []byte {
	const prefixesMax, bytesMax = 64, 256
	if len(prefixes) > prefixesMax {
		return nil
	}
	shared := prefixes[0][:min(len(prefixes[0]), bytesMax)]
	for _, prefix := range prefixes {
		for !strings.HasPrefix(prefix, shared) {
			shared = shared[:len(shared)-1]
		}
	}
	return []byte(shared)
}
