package value

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestReleasedZsetFunctions(t *testing.T) {
	for _, n := range []int{10, 1000} {
		members := make([]Scored, n)
		for i := range members {
			members[i] = Scored{Score: float64(n - 1 - i), Member: fmt.Sprint("m", n-1-i)}
		}
		s := (&Workspace{Config: &Config{Limits: DefaultLimits()}}).ZsetFrom(members, false)
		if got := s.CountWhile(func(e ZsetEntry) bool { return e.Score < 7 }); got != 7 ||
			s.Rank([]byte("m4"), 4) != 4 {
			t.Errorf("%d members: %d are below 7, and m4 has rank %d", n, got, s.Rank([]byte("m4"), 4))
		}
		picks, r := 0, rand.New(rand.NewPCG(1, 2))
		check := func(e ZsetEntry) {
			picks++
			if string(e.Member.Str) != fmt.Sprint("m", e.Score) {
				t.Errorf("%s has the score %v", e.Member.Str, e.Score)
			}
		}
		s.Random(r, check)
		s.RandomSome(r, 5, check)
		if picks != 6 {
			t.Errorf("%d picks, want 6", picks)
		}
	}
}
