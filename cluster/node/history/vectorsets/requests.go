// Package vectorsets makes the requests of clients that add, replace and remove vectors and ask for the nearest ones,
// and checks the replies. It knows no network and no clock.
//
//	h := &vectorsets.History{}
//	r := h.Next(random, now)    // send r.Command
//	err := r.Done(reply, now)   // or r.Refused(), or nothing if the outcome is unknown
//	err = h.Check(0)
//
// The attributes of an element name the write that has stored it. So the history determines the possible values of each
// element while a query ran, and the reply must match a scan of those values. The reply must have no vector that was
// removed or replaced before the query, and must lack no acknowledged vector that is nearer than its last result. A
// query with a low search effort may lack some.
//
// Occasionally a script replaces a set by a copy. That changes no element, and invalidates graph construction that is
// in progress.
package vectorsets

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// LinksFrom is a value of vector-set-links-from with which the sets get links soon.
const LinksFrom = 8

// Keys are those of the sets.
var Keys = []string{"vectors:{0}", "vectors:{1}"}

const (
	elements   = 40 // names in each set
	dimensions = 6
	// tolerance is more than a score changes when components are rounded to bytes.
	tolerance = 0.01
)

type vector [dimensions]int

func newVector(r *rand.Rand) (v vector) {
	for v == (vector{}) {
		for i := range v {
			v[i] = r.IntN(41) - 20
		}
	}
	return v
}

func (v vector) words() []string {
	words := []string{"VALUES", strconv.Itoa(dimensions)}
	for _, x := range v {
		words = append(words, strconv.Itoa(x))
	}
	return words
}

// score is 1 for the same direction, and 0 for the opposite one.
func (v vector) score(w vector) float64 {
	var vw, vv, ww int
	for i := range v {
		vw, vv, ww = vw+v[i]*w[i], vv+v[i]*v[i], ww+w[i]*w[i]
	}
	return (1 + float64(vw)/math.Sqrt(float64(vv*ww))) / 2
}

// Request is one command.
type Request struct {
	Command []string

	history *History
	write   *write // nil: it changes no element
	query   *query // nil: it is none
}

// Writes reports whether the request may change something.
func (r *Request) Writes() bool { return r.query == nil }

// copies are scripts that put a copy in the place of a set: with its links, and without them.
var copies = []string{
	"if redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE') == 1 then redis.call('RENAME', KEYS[2], KEYS[1]) end",
	"local d = redis.call('DUMP', KEYS[1]) if d then redis.call('RESTORE', KEYS[1], 0, d, 'REPLACE') end",
}

// Next returns a request that is sent now.
func (h *History) Next(r *rand.Rand, now time.Duration) *Request {
	set := r.IntN(len(Keys))
	key, at := Keys[set], place{set, r.IntN(elements)}
	switch n := r.IntN(100); {
	case n < 6:
		return &Request{Command: []string{"EVAL", copies[n/5], "2", key, key + "copy"}, history: h}
	case n < 18:
		return h.writes(&write{place: at, begin: now}, "VREM", key, at.name())
	case n < 60:
		w := &write{place: at, vector: newVector(r), begin: now}
		command := append([]string{"VADD", key}, w.vector.words()...)
		links := strconv.Itoa(4 + 12*set) // the lists of the first set are soon full
		return h.writes(w, append(command, at.name(), "M", links, "SETATTR", attributes(len(h.written)))...)
	}
	q := &query{set: set, vector: newVector(r), count: []int{1, 5, elements}[r.IntN(3)], begin: now}
	switch r.IntN(3) {
	case 0:
		return h.asks(q, "TRUTH")
	case 1:
		q.mayLack = true
		return h.asks(q, "EF", "2")
	}
	return h.asks(q)
}

// Last returns queries for all elements of each set.
func (h *History) Last(now time.Duration) (all []*Request) {
	for set := range Keys {
		all = append(all, h.asks(&query{set: set, vector: vector{1}, count: elements, begin: now}))
	}
	return all
}

func attributes(write int) string { return fmt.Sprintf(`{"write":%d}`, write) }

func (h *History) writes(w *write, command ...string) *Request {
	w.end = never
	h.written = append(h.written, w)
	return &Request{Command: command, history: h, write: w}
}

func (h *History) asks(q *query, options ...string) *Request {
	command := append([]string{"VSIM", Keys[q.set]}, q.vector.words()...)
	command = append(command, "WITHSCORES", "WITHATTRIBS", "COUNT", strconv.Itoa(q.count))
	q.command = append(command, options...)
	return &Request{Command: q.command, history: h, query: q}
}

// IsResult reports whether a reply is for Done. Other errors are those of a node in trouble.
func (r *Request) IsResult(v respclient.Value) bool {
	return !v.IsError() || r.Command[0] == "EVAL" && strings.Contains(v.Str, "Script killed")
}

// Refused says that the request has had no effect, and will have none.
func (r *Request) Refused() {
	if r.write != nil {
		r.write.refused = true
	}
}

// Done takes the reply. It returns an error if that is wrong whatever others have done.
func (r *Request) Done(v respclient.Value, now time.Duration) error {
	if r.write != nil {
		r.write.end = now
	}
	q, h := r.query, r.history
	if q == nil {
		return nil
	}
	if q.end = now; len(v.Elems)%3 != 0 || len(v.Elems) > 3*q.count {
		return fmt.Errorf("%v: the reply has %d parts", q, len(v.Elems))
	}
	for parts := v.Elems; len(parts) > 0; parts = parts[3:] {
		if err := q.addHit(h, parts[0].Str, parts[1].Str, parts[2].Str); err != nil {
			return fmt.Errorf("%v, and then %s %s %s: %w", q, parts[0].Str, parts[1].Str, parts[2].Str, err)
		}
	}
	if h.queries = append(h.queries, q); len(q.hits) > 0 {
		h.Answered++
	}
	return nil
}
