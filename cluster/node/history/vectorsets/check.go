package vectorsets

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// History is the requests of all clients. It is not safe for concurrent use, nor are its requests.
type History struct {
	// Answered counts the queries that have found something.
	Answered int

	written []*write // in the order of their beginnings
	queries []*query // that have a reply
}

const never = time.Duration(math.MaxInt64)

// place is an element of a set.
type place struct{ set, element int }

func (p place) name() string { return "e" + strconv.Itoa(p.element) }

// write stores a vector, or removes one.
type write struct {
	place
	vector     vector        // zero: it removes
	begin, end time.Duration // it has happened in between; never: it may happen at any later time, or not at all
	refused    bool
}

func (w *write) String() string { return fmt.Sprintf("%s=%v", w.name(), w.vector) }

// query is a VSIM, and its reply.
type query struct {
	command []string
	set     int
	vector  vector
	count   int
	mayLack bool // it has too little effort to find all

	begin, end time.Duration
	hits       []*write
	least      float64 // the score of the last hit
}

func (q *query) String() string {
	return fmt.Sprintf("the query for vectors %q from %v to %v replies %v", q.command, q.begin, q.end, q.hits)
}

func (q *query) addHit(h *History, name, scoreText, attrs string) error {
	var n int
	if _, err := fmt.Sscanf(attrs, `{"write":%d}`, &n); err != nil || n < 0 || n >= len(h.written) {
		return errors.New("no client has written these attributes")
	}
	w := h.written[n]
	score, err := strconv.ParseFloat(scoreText, 64)
	switch {
	case w.set != q.set || w.name() != name || w.vector == vector{}:
		return errors.New("these are the attributes of another element")
	case err != nil || !(math.Abs(score-q.vector.score(w.vector)) <= tolerance):
		return fmt.Errorf("the score of %v is %v", w, q.vector.score(w.vector))
	case q.hit(w.place) != nil:
		return errors.New("the element is there twice")
	case len(q.hits) > 0 && score > q.least:
		return errors.New("it is nearer than the one before")
	}
	q.hits, q.least = append(q.hits, w), score
	return nil
}

func (q *query) hit(at place) *write {
	if i := slices.IndexFunc(q.hits, func(w *write) bool { return w.place == at }); i >= 0 {
		return q.hits[i]
	}
	return nil
}

// allows reports whether the reply can be that of a set in which w is the last write of its element.
func (q *query) allows(w *write) bool {
	if hit := q.hit(w.place); hit != nil {
		return hit == w
	}
	return q.mayLack || w.vector == vector{} || len(q.hits) == q.count && q.vector.score(w.vector) <= q.least+tolerance
}

// period says until when a write can have been the last one of its element.
type period struct {
	*write
	to time.Duration
}

// Check returns an error for the first query that no scan explains. Writes that began before lost may have been lost,
// and the queries of that time are not looked at.
func (h *History) Check(lost time.Duration) error {
	queries := slices.DeleteFunc(slices.Clone(h.queries), func(q *query) bool { return q.begin < lost })
	slices.SortStableFunc(queries, func(a, b *query) int { return cmp.Compare(a.begin, b.begin) })
	writes := map[place][]*write{}
	for _, w := range h.written {
		if !w.refused {
			writes[w.place] = append(writes[w.place], w)
		}
	}
	for i := range len(Keys) * elements {
		at := place{i / elements, i % elements}
		coming := periods(append([]*write{{place: at, begin: -1, end: -1}}, writes[at]...), lost)
		var open []period
		for _, q := range queries {
			for ; len(coming) > 0 && coming[0].begin <= q.end; coming = coming[1:] {
				open = append(open, coming[0])
			}
			open = slices.DeleteFunc(open, func(p period) bool { return p.to < q.begin })
			fits := func(p period) bool { return p.begin <= q.end && q.allows(p.write) }
			if q.set == at.set && !slices.ContainsFunc(open, fits) {
				return fmt.Errorf("%v: no scan gives that, as there can have been %v", q, open)
			}
		}
	}
	return nil
}

// periods ends the time of each write when one has happened that began after it had.
func periods(writes []*write, lost time.Duration) (all []period) {
	endOf := func(w *write) time.Duration {
		if w.begin >= 0 && w.begin < lost {
			return never
		}
		return w.end
	}
	firstEnd := slices.Repeat([]time.Duration{never}, len(writes)+1) // of the writes from each one on
	for i, w := range slices.Backward(writes) {
		firstEnd[i] = min(endOf(w), firstEnd[i+1])
	}
	for _, w := range writes {
		later, _ := slices.BinarySearchFunc(writes, endOf(w), func(x *write, end time.Duration) int {
			if x.begin > end {
				return 1
			}
			return -1
		})
		all = append(all, period{w, firstEnd[later]})
	}
	return all
}
