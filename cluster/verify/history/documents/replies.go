package documents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// IsResult reports whether v should be passed to Done: it is a success, or an error that the workload expects, such as
// a missing index. The caller must handle all other errors.
func (r *Request) IsResult(v client.Value) bool {
	switch {
	case !v.IsError():
		return true
	case r.query != nil, r.Commands[0][0] == "FT.DROPINDEX":
		return isNoIndex(v)
	case r.write != nil:
		return strings.Contains(v.Str, "Index already exists")
	}
	// A loose key may be absent, or have another type.
	return slices.ContainsFunc([]string{"WRONGTYPE", "wrong Redis type", "no such key", "doesn't exist", "at the root"},
		func(words string) bool { return strings.Contains(v.Str, words) })
}

func isNoIndex(v client.Value) bool {
	text := strings.ToLower(v.Str)
	return v.IsError() && (strings.Contains(text, "no such index") || strings.Contains(text, "unknown index name"))
}

// Refused records that the request was rejected and had no effect.
func (r *Request) Refused() {
	if r.write != nil {
		r.write.refused = true
	}
}

// Done records the request's RESP2 reply, which for a transaction is the reply to EXEC. It returns an error if the
// reply is invalid regardless of concurrent requests.
func (r *Request) Done(v client.Value, now time.Duration) error {
	if r.write != nil {
		r.write.end = now
	}
	q := r.query
	if q == nil {
		return nil
	}

	var read []client.Value
	if q.scans {
		if len(v.Elems) != len(r.Commands) {
			return fmt.Errorf("the transaction with %q has %d replies", r.Commands[0], len(v.Elems))
		}
		if slices.ContainsFunc(v.Elems, isOverdue) {
			return nil // a refused read shows nothing
		}
		v, read = v.Elems[0], v.Elems[1:]
	}

	q.end = cmp.Or(q.end, now)
	if q.noIndex = isNoIndex(v); !q.noIndex {
		if q.form == byCursor {
			q.addPage(v, now)
			v.Elems = q.pages
		}
		if fault := cmp.Or(q.read(v, r.history.written), q.checkHits(), q.compare(read)); fault != "" {
			return fmt.Errorf("the query %v: %s", q, fault)
		}
		r.history.Answered++
	}
	r.history.queries = append(r.history.queries, q)
	return nil
}

// isOverdue reports whether a read was refused because a key is due and its expiry cannot commit.
func isOverdue(v client.Value) bool {
	return v.IsError() && strings.Contains(v.Str, "the log cannot record the expiry")
}

// read parses a query's reply into q.total and q.hits. It returns a description of the problem if the reply is
// malformed, or "".
func (q *query) read(v client.Value, written []*write) (fault string) {
	if len(v.Elems) == 0 || q.form == bySearch && len(v.Elems)%2 != 1 {
		return "that is no result: " + v.Str
	}
	q.total = int(v.Elems[0].Int)
	switch rest := v.Elems[1:]; q.form {
	case byGroups:
		return q.readGroups(rest, written)
	case byRows, byCursor:
		q.readRows(rest)
	default:
		// After the total, FT.SEARCH replies with pairs of a key and its content.
		for ; len(rest) > 0; rest = rest[2:] {
			content := rest[1]
			if q.kind == jsons {
				content = content.Field("$")
			}
			q.hits = append(q.hits, hit{rest[0].Str, q.kind.parse(content)})
		}
	}
	return ""
}

// checkHits checks that the query's results match its filter, agree with the total, and are unique and sorted. It
// returns a description of the first violation, or "".
func (q *query) checkHits() (fault string) {
	if len(q.hits) != min(max(q.total-q.offset, 0), q.limit) {
		return "the total does not fit the hits"
	}
	if !q.sorted {
		slices.SortFunc(q.hits, compareHits)
	}
	for i, h := range q.hits {
		switch {
		case !q.matches(h.document) || !slices.Contains(q.kind.keys(), h.key):
			return h.key + " does not match"
		case slices.ContainsFunc(q.hits[:i], func(other hit) bool { return other.key == h.key }):
			return h.key + " is there twice"
		case i > 0 && compareHits(q.hits[i-1], h) > 0:
			return h.key + " is out of order"
		}
	}
	return ""
}

func compareHits(a, b hit) int { return cmp.Or(cmp.Compare(a.N, b.N), strings.Compare(a.key, b.key)) }

// parse decodes a reply that holds a hash or a JSON document, according to k. It returns the zero document for any
// other reply.
func (k kind) parse(v client.Value) (d document) {
	if k == hashes {
		n, _ := strconv.Atoi(v.Field("n").Str) // absent: 0
		return document{ID: v.Field("id").Str, Color: v.Field("color").Str, N: n, Text: v.Field("text").Str}
	}
	if json.Unmarshal([]byte(v.Str), &d) != nil {
		return document{}
	}
	return d
}

// compare checks the query's results against the documents that were read in the same transaction. It returns a
// description of the difference, or "" if they agree or the query had no transaction.
func (q *query) compare(read []client.Value) (fault string) {
	if !q.scans {
		return ""
	}
	var all []hit
	for i, key := range q.kind.keys() {
		// A GROUPBY query filters out the loose keys, which follow the firm keys in the list.
		if d := q.kind.parse(read[i]); q.matches(d) && (i < firmKeys || q.form != byGroups) {
			all = append(all, hit{key, d})
		}
	}
	slices.SortFunc(all, compareHits)
	if q.nearest {
		all = all[:min(len(all), q.offset+q.limit)]
	}
	want := all[min(q.offset, len(all)):min(q.offset+q.limit, len(all))]
	if q.total != len(all) || !slices.Equal(q.hits, want) {
		return fmt.Sprintf("a scan in its transaction gives %d of %d: %v", len(want), len(all), want)
	}
	return ""
}
