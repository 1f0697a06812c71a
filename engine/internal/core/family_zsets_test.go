package core

import (
	"fmt"
	"math/rand/v2"
	"sort"
	"testing"
)

// A lexicographic range is undefined if the members have different scores. Its result must still not depend on the
// insertion order, or nodes would diverge at ZREMRANGEBYLEX.
func TestLexRangesOverMixedScoresIgnoreHistory(t *testing.T) {
	const members = 3000
	n, r := newNode(t), rand.New(rand.NewPCG(5, 5))
	names := r.Perm(members)
	for key, order := range map[string][]int{"a": r.Perm(members), "b": r.Perm(members)} {
		for _, score := range order {
			n.do(args(fmt.Sprintf("ZADD %s %d m%04d", key, score, names[score])))
		}
	}
	for bound := 0; bound < members; bound += 100 {
		want := sort.Search(members, func(rank int) bool { return names[rank] >= bound })
		n.want(fmt.Sprintf("ZLEXCOUNT a - (m%04d", bound), fmt.Sprint(":", want))
		n.want(fmt.Sprintf("ZLEXCOUNT b - (m%04d", bound), fmt.Sprint(":", want))
	}
}
