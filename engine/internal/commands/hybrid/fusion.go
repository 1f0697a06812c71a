package hybrid

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
)

// fusion has the arguments of COMBINE.
type fusion struct {
	isLinear    bool
	window      int
	constant    float64 // of RRF
	alpha, beta float64 // of LINEAR
	invertsIP   bool    // below feature level 6, the score of an IP field grows with the distance
}

// A ranking is the best hits of a subquery, the best first. The Score of a hit of VSIM is its negated distance.
type ranking []search.Hit

// merge returns the best size hits of two rankings. Equal scores are ordered by key.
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

// within returns the ranking of those hits of a KNN that lie within a radius.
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

// candidate is a document in one or both rankings.
type candidate struct {
	key          []byte
	part         int
	text, vector expression.Value // its scores; missing if the ranking lacks the document
	fused        float64
}

// fuse returns the documents of both rankings with their scores. work is told of each hit.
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
