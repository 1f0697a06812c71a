package hybrid

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
)

// fusion holds the arguments of FT.HYBRID's COMBINE clause, which defines how the text and vector rankings are merged.
type fusion struct {
	isLinear    bool
	window      int
	constant    float64 // constant is added to each rank in reciprocal rank fusion (RRF).
	alpha, beta float64 // alpha and beta are the weights of the text score and the vector score in LINEAR fusion.
	// invertsIP keeps the behaviour below feature level 6, where the score of an inner-product field grows with the
	// distance.
	invertsIP bool
}

// A ranking holds the best hits of the text or vector subquery, best first. The Score of a vector hit is its negated
// distance.
type ranking []search.Hit

// merge merges two rankings and truncates the result to size hits. Hits with equal scores are ordered by key.
func (r ranking) merge(other ranking, size int) ranking {
	all := make(ranking, 0, min(size, len(r)+len(other)))
	for len(all) < cap(all) {
		if len(r) == 0 || len(other) > 0 && compareHits(&other[0], &r[0]) < 0 {
			r, other = other, r
		}
		all, r = append(all, r[0]), r[1:]
	}
	return all
}

func compareHits(a, b *search.Hit) int {
	return cmp.Or(cmp.Compare(b.Score, a.Score), bytes.Compare(a.Key, b.Key))
}

// within converts the hits of a KNN query into a ranking, and drops the hits whose distance exceeds radius.
func within(hits []search.Hit, radius float64) ranking {
	for i := range hits {
		hits[i].Score = -hits[i].Distances[0].Number
	}
	return slices.DeleteFunc(hits, func(h search.Hit) bool { return -h.Score > radius })
}

// similarity turns a distance into a score that is higher for a nearer vector. For COSINE and IP, 1 - distance is the
// cosine or the inner product.
func (f *fusion) similarity(metric string, distance float64) float64 {
	switch {
	case metric == "L2":
		return 1 / (1 + distance)
	case metric == "IP" && f.invertsIP:
		return (1 + distance) / 2
	}
	return (1 + (1 - distance)) / 2
}

// candidate is a document that the text subquery, the vector subquery or both have found.
type candidate struct {
	key  []byte
	part int
	// text and vector are the document's scores in the two subqueries, or the missing value if a subquery did not find
	// it.
	text, vector expression.Value
	fused        float64
}

// fuse returns the union of the text and vector rankings, with each document's combined score. It calls work once per
// hit, and stops if work returns an error.
func (f *fusion) fuse(text, nearest ranking, metric string, work func(steps int) error) ([]candidate, error) {
	all := make([]candidate, 0, len(text)+len(nearest))
	places := make(map[string]int, len(text))
	for rank, hit := range text {
		places[string(hit.Key)] = rank
		all = append(all, candidate{
			key: hit.Key, part: hit.Part, text: expression.NumberOf(hit.Score), fused: f.term(rank, f.alpha, hit.Score),
		})
		if err := work(1); err != nil {
			return nil, err
		}
	}

	for rank, hit := range nearest {
		place, isInBoth := places[string(hit.Key)]
		if !isInBoth {
			place, all = len(all), append(all, candidate{key: hit.Key, part: hit.Part})
		}
		// The Score of a vector hit is its negated distance.
		score := f.similarity(metric, -hit.Score)
		all[place].vector = expression.NumberOf(score)
		all[place].fused += f.term(rank, f.beta, score)
		if err := work(1); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// term returns the share of one ranking in a fused score. Ranks count from 0.
func (f *fusion) term(rank int, weight, score float64) float64 {
	if f.isLinear {
		return float64(weight*score) + 0 // the conversion forbids a fused multiply-add, and the sum turns -0 into 0
	}
	return 1 / (f.constant + float64(rank+1))
}
