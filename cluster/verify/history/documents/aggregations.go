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

// form selects how a query is sent: as FT.SEARCH, or as a variant of FT.AGGREGATE.
type form int

const (
	bySearch form = iota
	byRows        // FT.AGGREGATE with a row for each document
	byCursor      // FT.AGGREGATE with a row for each document, paged through a cursor
	byGroups      // FT.AGGREGATE grouped by color, over the keys whose writes are tracked
)

const pageRows = 2

// aggregation returns the pipeline arguments of the query's FT.AGGREGATE command. The argument by names the property
// to sort on.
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

// readRows converts the rows of an ungrouped FT.AGGREGATE reply into q.hits.
func (q *query) readRows(rows []client.Value) {
	for _, row := range rows {
		q.hits = append(q.hits, hit{row.Field("__key").Str, hashes.parse(row)})
	}
}

// readGroups converts the documents listed in a GROUPBY reply into q.hits, and checks each group's count, sum and
// maximum. It returns a description of the first mismatch, or "".
func (q *query) readGroups(groups []client.Value, written []*write) (fault string) {
	colors := map[string]bool{}
	for _, group := range groups {
		color := group.Field("color").Str
		ids := group.Field("ids").Elems
		sum, most := 0, 0
		for _, id := range ids {
			i := slices.IndexFunc(written, func(w *write) bool { return w.ID == id.Str })
			if i < 0 || written[i].Color != color {
				return fmt.Sprintf("the group %q has the document %q", color, id.Str)
			}
			sum += written[i].N
			most = max(most, written[i].N)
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

// Continues reports whether v is a cursor page that more pages follow. If so, it records the page, and sets r.Commands
// to the request for the next page, which may be sent to any node, any number of times. Otherwise the caller passes v
// to IsResult.
func (r *Request) Continues(v client.Value, now time.Duration) bool {
	q := r.query
	usesCursor := q != nil && q.form == byCursor
	hasNextPage := len(v.Elems) == 2 && v.Elems[1].Int != 0
	if !usesCursor || !hasNextPage {
		return false
	}

	q.addPage(v, now)
	r.Commands = [][]string{{"FT.CURSOR", "READ", q.index, strconv.FormatInt(v.Elems[1].Int, 10)}}
	return true
}

// HasCursor reports whether the request is for a further page of a cursor.
func (r *Request) HasCursor() bool { return r.query != nil && r.query.pages != nil }

// addPage appends the rows of a cursor page to q.pages. The first page fixes the query's end time, because all pages
// must show a state from before that page arrived.
func (q *query) addPage(v client.Value, now time.Duration) {
	switch {
	case len(v.Elems) != 2 || len(v.Elems[0].Elems) == 0:
		q.pages = nil // makes the reply count as malformed
	case q.pages == nil:
		q.pages = v.Elems[0].Elems
		q.end = now
	default:
		q.pages = append(q.pages, v.Elems[0].Elems[1:]...)
	}
}
