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

// History records the writes and queries of all clients, so that Check can verify the replies. Neither a History nor
// its requests are safe for concurrent use.
type History struct {
	// Answered counts the queries that have found something.
	Answered int

	written []*write // all writes, ordered by start time
	queries []*query // the queries that received a reply
}

const never = time.Duration(math.MaxInt64)

// place identifies one element of one vector set by their numbers.
type place struct{ set, element int }

func (p place) name() string { return "e" + strconv.Itoa(p.element) }

// write records a VADD or VREM request, and the interval in which it took effect.
type write struct {
	place
	vector vector // the stored vector, or zero for a removal
	// The write took effect between begin and end. If end equals never, it may take effect at any later time, or not
	// at all.
	begin, end time.Duration
	refused    bool
}

func (w *write) String() string { return fmt.Sprintf("%s=%v", w.name(), w.vector) }

// query is a VSIM, and its reply.
type query struct {
	command []string
	set     int
	vector  vector
	count   int
	mayLack bool // the search effort (EF) is so low that the reply may miss elements

	begin, end time.Duration
	hits       []*write
	least      float64 // the score of the last hit
}

func (q *query) String() string {
	return fmt.Sprintf("the query for vectors %q from %v to %v replies %v", q.command, q.begin, q.end, q.hits)
}

// addHit validates one element of a VSIM reply, and records the write that stored the element. Each VADD puts its own
// index in h.written into the element's attributes.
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
	q.hits = append(q.hits, w)
	q.least = score
	return nil
}

func (q *query) hit(at place) *write {
	if i := slices.IndexFunc(q.hits, func(w *write) bool { return w.place == at }); i >= 0 {
		return q.hits[i]
	}
	return nil
}

// allows reports whether the query's reply is consistent with w being the latest write to its element.
func (q *query) allows(w *write) bool {
	if hit := q.hit(w.place); hit != nil {
		return hit == w
	}

	isAbsent := w.vector == vector{}
	if q.mayLack || isAbsent {
		return true
	}

	// A full reply may omit an element that scores no better than the reply's worst hit.
	return len(q.hits) == q.count && q.vector.score(w.vector) <= q.least+tolerance
}

// period is a write together with the latest time at which it may still have been its element's current value.
type period struct {
	*write
	to time.Duration
}

// Check returns an error for the first query whose reply is inconsistent with the recorded writes. The argument lost
// is the time of a permitted data loss, or 0: writes that began earlier may be missing, and earlier queries are
// skipped.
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
		// An artificial removal before time 0 stands for the element's initial absence.
		coming := periods(append([]*write{{place: at, begin: -1, end: -1}}, writes[at]...), lost)
		// A period moves from coming to open when its write begins, and leaves open once its value is certainly
		// overwritten. Each query must agree with one open period.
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

// periods computes, for each write to one element, until when its value may have been visible. A value is certainly
// overwritten once another write, which began after the first had finished, has itself finished.
func periods(writes []*write, lost time.Duration) (all []period) {
	endOf := func(w *write) time.Duration {
		// A write that the data loss may have undone counts as unfinished. The element's initial state, which has a
		// negative time, is exempt.
		if w.begin >= 0 && w.begin < lost {
			return never
		}
		return w.end
	}

	// firstEnd[i] is the earliest end in writes[i:]
	firstEnd := slices.Repeat([]time.Duration{never}, len(writes)+1)
	for i, w := range slices.Backward(writes) {
		firstEnd[i] = min(endOf(w), firstEnd[i+1])
	}

	for _, w := range writes {
		// The comparison never reports equality, so the search finds the first write that began after w ended.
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
