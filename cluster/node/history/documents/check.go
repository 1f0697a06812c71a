package documents

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// History is the requests of all clients. It is not safe for concurrent use, nor are its requests.
type History struct {
	// Cut says that the database may be cut. Then a query has a moment for each hash tag, and no transaction.
	Cut bool
	// Aggregates makes some queries aggregations. The caller must then pass each reply to Request.Continues first.
	Aggregates bool
	// Answered counts the queries that have found their index.
	Answered int

	made    int      // documents
	written []*write // in the order of their beginnings
	queries []*query // that have a reply
}

const never = time.Duration(math.MaxInt64)

// write sets a firm key, or says whether an index exists.
type write struct {
	key string
	document
	begin, end time.Duration // it has happened in between; never: it may happen at any later time, or not at all
	refused    bool
}

// period is when a key can have had a document.
type period struct {
	document
	from, to time.Duration
}

// Check returns an error for the first query that has no moment. Writes that began before lost may have been lost, and
// the queries of that time are not looked at.
func (h *History) Check(lost time.Duration) error {
	queries := slices.DeleteFunc(slices.Clone(h.queries), func(q *query) bool { return q.begin < lost })
	slices.SortStableFunc(queries, func(a, b *query) int { return cmp.Compare(a.begin, b.begin) })
	t := h.timeline(queries, lost)
	for _, q := range queries {
		if keys := t.unexplained(q, h.Cut); keys != nil {
			var text strings.Builder
			for _, key := range keys {
				fmt.Fprintf(&text, "\n%s can have had %v", key, t.during(key, q))
			}
			return fmt.Errorf("the query %v: no scan of one moment gives that%s", q, &text)
		}
	}
	return nil
}

// timeline has the periods of each key and index, in the order of their beginnings.
type timeline map[string][]period

// timeline ends each period when a write has happened that began after the period's own had.
func (h *History) timeline(queries []*query, lost time.Duration) timeline {
	seen := map[hit]time.Duration{} // a write has happened when a query has shown it
	for _, q := range queries {
		for _, x := range q.hits {
			seen[x] = min(cmp.Or(seen[x], never), q.end)
		}
	}
	writes := map[string][]write{}
	for _, w := range h.written {
		if writes[w.key] == nil {
			writes[w.key] = []write{{begin: -1, end: -1}} // nothing was there
		}
		if !w.refused {
			writes[w.key] = append(writes[w.key], *w)
		}
	}
	t := timeline{}
	for key, list := range writes {
		firstEnd := slices.Repeat([]time.Duration{never}, len(list)+1) // of the writes from each one on
		for i := len(list) - 1; i >= 0; i-- {
			w := &list[i]
			if w.begin >= 0 && w.begin < lost {
				w.end = never
			}
			w.end = min(w.end, cmp.Or(seen[hit{key, w.document}], never))
			firstEnd[i] = min(w.end, firstEnd[i+1])
		}
		for _, w := range list {
			later, _ := slices.BinarySearchFunc(list, w.end, func(x write, end time.Duration) int {
				if x.begin > end {
					return 1
				}
				return -1
			})
			t[key] = append(t[key], period{w.document, w.begin, firstEnd[later]})
		}
	}
	return t
}

// during returns the periods of a key while a query ran. It forgets earlier ones, so queries must come in their order.
func (t timeline) during(key string, q *query) (found []period) {
	list, written := t[key]
	if !written {
		return []period{{from: -1, to: never}}
	}
	n := 0
	for ; n < len(list) && list[n].from <= q.end; n++ {
		if list[n].to >= q.begin {
			found = append(found, list[n])
		}
	}
	t[key] = list[n-len(found):]
	copy(t[key], found)
	return found
}

// unexplained returns keys that have no moment in common at which they fit the reply; nil: there are none.
func (t timeline) unexplained(q *query, cut bool) []string {
	groups := make([][]string, 1+hashTags)
	groups[0] = []string{q.index}
	for i := range firmKeys {
		switch key, tag := q.kind.firm(i); {
		case q.noIndex || q.offset > 0:
		case cut:
			groups[1+tag] = append(groups[1+tag], key)
		default:
			groups[0] = append(groups[0], key)
		}
	}
	for _, keys := range groups {
		if !t.haveMoment(keys, q) {
			return keys
		}
	}
	return nil
}

func (t timeline) haveMoment(keys []string, q *query) bool {
	moments := []time.Duration{q.begin}
	fitting := make([][]period, len(keys))
	for i, key := range keys {
		for _, p := range t.during(key, q) {
			if q.allows(key, p.document) {
				fitting[i], moments = append(fitting[i], p), append(moments, max(p.from, q.begin))
			}
		}
	}
	return slices.ContainsFunc(moments, func(at time.Duration) bool {
		return !slices.ContainsFunc(fitting, func(periods []period) bool {
			return !slices.ContainsFunc(periods, func(p period) bool { return p.from <= at && at <= p.to })
		})
	})
}

// allows reports whether the reply can be that of a state in which a key has a document.
func (q *query) allows(key string, d document) bool {
	if key == q.index {
		return q.noIndex == (d == document{})
	}
	if i := slices.IndexFunc(q.hits, func(h hit) bool { return h.key == key }); i >= 0 {
		return q.hits[i].document == d
	}
	mayHaveMore := q.total > len(q.hits) || q.nearest && q.total == q.limit
	return !q.matches(d) || mayHaveMore && compareHits(q.hits[len(q.hits)-1], hit{key, d}) < 0
}
