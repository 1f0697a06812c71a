// Package searchreply writes the parts of an FT.SEARCH reply that surround the hits. These parts differ between RESP2
// and RESP3.
package searchreply

import (
	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/search"
)

// Write writes the reply of FT.SEARCH with n hits. It calls each(i) to write hit i.
func Write(r replies.Reply, request *search.Request, total int64, n int, each func(i int)) {
	if r.Proto() == 2 {
		r.Array(1 + n*PartsOfHit(request))
		r.Int(total)
	} else {
		r.Map(5)
		r.Status("attributes")
		r.Array(0)
		r.Status("format")
		r.Status("STRING")
		r.Status("results")
		r.Array(n)
	}
	for i := range n {
		each(i)
	}
	if r.Proto() != 2 {
		r.Status("total_results")
		r.Int(total)
		r.Status("warning")
		r.Array(0)
	}
}

// PartsOfHit returns the number of array elements that one search result occupies in a RESP2 reply: the key, plus the
// score, payload, sort key and content if the request includes them.
func PartsOfHit(request *search.Request) int {
	n := 1
	for _, has := range []bool{request.WithScores, request.WithPayloads, request.WithSortKeys, !request.NoContent} {
		if has {
			n++
		}
	}
	return n
}
