package documents

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// An aggregation asks for the same documents as a search. Its reply is turned into hits, and then checked like the
// reply to a search.

// form says which command a query is.
type form int

const (
	bySearch form = iota
	byRows        // FT.AGGREGATE with a row for each document
	byCursor      // the same rows, in pages
	byGroups      // FT.AGGREGATE of the firm keys, with a row for each color
)

const pageRows = 2

// aggregation returns the steps of FT.AGGREGATE. by is the property that orders the rows.
func (q *query) aggregation(by string) []string {
	steps := "LOAD 5 @__key @color @n @text @id"
	if q.kind == jsons {
		steps = "LOAD 7 @__key @color @n @text $.id AS id"
	}
	if q.form == byGroups {
		return strings.Fields(steps + " FILTER contains(@__key,'loose')==0 GROUPBY 1 @color REDUCE COUNT 0 AS count " +
			"REDUCE SUM 1 @n AS sum REDUCE MAX 1 @n AS max REDUCE TOLIST 1 @id AS ids")
	}
	if q.sorted {
		steps += " SORTBY 4 @" + by + " ASC @__key ASC"
	}
	steps += fmt.Sprintf(" LIMIT %d %d WITHCOUNT", q.offset, q.limit) // or else the total may be partial, as in Redis
	if q.form == byCursor {
		steps += fmt.Sprint(" WITHCURSOR COUNT ", pageRows)
	}
	return strings.Fields(steps)
}

// readRows takes the hits of an aggregation without groups.
func (q *query) readRows(rows []client.Value) {
	for _, row := range rows {
		q.hits = append(q.hits, hit{row.Field("__key").Str, hashes.parse(row)})
	}
}

// readGroups takes the hits that the groups list, and returns what is wrong with the reducers.
func (q *query) readGroups(groups []client.Value, written []*write) (fault string) {
	colors := map[string]bool{}
	for _, group := range groups {
		color, ids := group.Field("color").Str, group.Field("ids").Elems
		sum, most := 0, 0
		for _, id := range ids {
			i := slices.IndexFunc(written, func(w *write) bool { return w.ID == id.Str })
			if i < 0 || written[i].Color != color {
				return fmt.Sprintf("the group %q has the document %q", color, id.Str)
			}
			sum, most = sum+written[i].N, max(most, written[i].N)
			q.hits = append(q.hits, hit{written[i].key, written[i].document})
		}
		got := fmt.Sprint(group.Field("count").Str, " ", group.Field("sum").Str, " ", group.Field("max").Str)
		if want := fmt.Sprint(len(ids), sum, most); got != want {
			return fmt.Sprintf("the group %q has the count, sum and maximum %s, and its documents %s", color, got, want)
		}
		colors[color] = true
	}
	if len(colors) != len(groups) || q.total != len(groups) {
		return fmt.Sprintf("%d groups with %d colors have the total %d", len(groups), len(colors), q.total)
	}
	q.total = len(q.hits)
	return ""
}

// Continues takes a page of a cursor. If it returns true, more pages follow: Commands is now the request for the next
// one, which may be sent to any node, any number of times. Otherwise the reply is for IsResult.
func (r *Request) Continues(v client.Value, now time.Duration) bool {
	q := r.query
	if q == nil || q.form != byCursor || len(v.Elems) != 2 || v.Elems[1].Int == 0 {
		return false
	}
	q.addPage(v, now)
	r.Commands = [][]string{{"FT.CURSOR", "READ", q.index, strconv.FormatInt(v.Elems[1].Int, 10)}}
	return true
}

// HasCursor reports whether the request is for a further page of a cursor.
func (r *Request) HasCursor() bool { return r.query != nil && r.query.pages != nil }

// addPage adds a page to the earlier ones. All rows must be from before the first page.
func (q *query) addPage(v client.Value, now time.Duration) {
	switch {
	case len(v.Elems) != 2 || len(v.Elems[0].Elems) == 0:
		q.pages = nil // which is no result
	case q.pages == nil:
		q.pages, q.end = v.Elems[0].Elems, now
	default:
		q.pages = append(q.pages, v.Elems[0].Elems[1:]...)
	}
}
