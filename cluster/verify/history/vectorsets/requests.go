// Package vectorsets generates a test workload for vector sets, and checks the replies. Its requests add, replace and
// remove vectors, and query for nearest neighbours. The caller provides the network and the clock.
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

// LinksFrom is a low value for the directive vector-set-links-from, so that even the small test sets build a search
// graph.
const LinksFrom = 8

// Keys lists the keys of the vector sets that the workload uses.
var Keys = []string{"vectors:{0}", "vectors:{1}"}

const (
	elements   = 40 // the number of distinct element names in each set
	dimensions = 6
	// tolerance is the allowed error of a similarity score. It exceeds the error from quantizing components to bytes.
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

// score returns the cosine similarity of v and w, scaled so that the same direction gives 1 and the opposite direction
// gives 0.
func (v vector) score(w vector) float64 {
	var vw, vv, ww int
	for i := range v {
		vw += v[i] * w[i]
		vv += v[i] * v[i]
		ww += w[i] * w[i]
	}
	return (1 + float64(vw)/math.Sqrt(float64(vv*ww))) / 2
}

// Request is one generated command for the caller to send. The caller reports its outcome with Done or Refused.
type Request struct {
	Command []string

	history *History
	write   *write // nil if the command changes no element
	query   *query // nil if the command is not a query
}

// Writes reports whether the request may change something.
func (r *Request) Writes() bool { return r.query == nil }

// copies lists Lua scripts that replace a vector set with a copy of itself. The first keeps the set's search graph,
// and the second drops it.
var copies = []string{
	"if redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE') == 1 then redis.call('RENAME', KEYS[2], KEYS[1]) end",
	"local d = redis.call('DUMP', KEYS[1]) if d then redis.call('RESTORE', KEYS[1], 0, d, 'REPLACE') end",
}

// Next generates a random request, and records now as the time at which it is sent.
func (h *History) Next(r *rand.Rand, now time.Duration) *Request {
	set := r.IntN(len(Keys))
	key := Keys[set]
	at := place{set, r.IntN(elements)}
	switch n := r.IntN(100); {
	case n < 6:
		// Five of six copies keep the set's search graph, and the sixth drops the graph.
		return &Request{Command: []string{"EVAL", copies[n/5], "2", key, key + "copy"}, history: h}
	case n < 18:
		return h.writes(&write{place: at, begin: now}, "VREM", key, at.name())
	case n < 60:
		w := &write{place: at, vector: newVector(r), begin: now}
		command := append([]string{"VADD", key}, w.vector.words()...)
		links := strconv.Itoa(4 + 12*set) // a low M makes the first set's neighbour lists fill up quickly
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

// IsResult reports whether v is an expected reply that should be passed to Done. It is false for errors that indicate
// a failing node.
func (r *Request) IsResult(v respclient.Value) bool {
	return !v.IsError() || r.Command[0] == "EVAL" && strings.Contains(v.Str, "Script killed")
}

// Refused records that the request was rejected and will never take effect.
func (r *Request) Refused() {
	if r.write != nil {
		r.write.refused = true
	}
}

// Done records the reply to the request. It returns an error if the reply is invalid regardless of concurrent
// requests.
func (r *Request) Done(v respclient.Value, now time.Duration) error {
	if r.write != nil {
		r.write.end = now
	}
	q := r.query
	h := r.history
	if q == nil {
		return nil
	}
	q.end = now

	// Each hit has three parts: the element's name, its score and its attributes.
	if len(v.Elems)%3 != 0 || len(v.Elems) > 3*q.count {
		return fmt.Errorf("%v: the reply has %d parts", q, len(v.Elems))
	}
	for parts := v.Elems; len(parts) > 0; parts = parts[3:] {
		if err := q.addHit(h, parts[0].Str, parts[1].Str, parts[2].Str); err != nil {
			return fmt.Errorf("%v, and then %s %s %s: %w", q, parts[0].Str, parts[1].Str, parts[2].Str, err)
		}
	}
	h.queries = append(h.queries, q)
	if len(q.hits) > 0 {
		h.Answered++
	}
	return nil
}
