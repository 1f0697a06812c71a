package value

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// someScored returns n distinct members in random order. They include equal scores, the scores +0 and -0, and numeric
// names.
func someScored(r *rand.Rand, n int, long bool) []Scored {
	members := make([]Scored, n)
	for i := range members {
		scores := []float64{0, math.Copysign(0, -1), float64(r.IntN(9) - 2), float64(r.IntN(999)) / 8, r.NormFloat64(),
			math.Inf(r.IntN(2) - 1), 1e17, 3e-5}
		name := []string{"", "m", "-"}[r.IntN(3)] + strconv.Itoa(i)
		if long && r.IntN(20) == 0 {
			name += strings.Repeat("x", []int{64, 125, 600, 5000}[r.IntN(4)])
		}
		members[i] = Scored{scores[r.IntN(len(scores))], name}
	}
	return members
}

func inOrder(members []Scored) []Scored {
	return slices.SortedFunc(slices.Values(members), func(a, b Scored) int {
		if a.before(b) {
			return -1
		}
		return 1
	})
}

func sameTree(a, b *scoreNode) bool {
	return a.count == b.count && slices.Equal(a.items, b.items) && slices.Equal(a.first, b.first) &&
		slices.EqualFunc(a.kids, b.kids, sameTree)
}

func scanned(s *Zset) (text []byte) {
	s.Scan(0, math.MaxInt, func(m ZsetEntry) bool {
		text = s.AppendScanned(append(m.Member.Append(text), ' '), m.Score)
		return true
	})
	return text
}

func TestZsetInBulkEqualsOneByOne(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	config := &Config{Limits: DefaultLimits()}
	for round, n := range []int{0, 1, 30, 30, 64, 65, 128, 128, 129, 129, 1955, 1956, 1957, 4000} {
		members := someScored(r, n, round%2 == 1)
		want := (&Workspace{Config: config}).Zset(keyspace.Record{}, false, nil)
		for _, m := range inOrder(members) {
			want.Set(m.Bytes(), m.Score)
		}
		got := (&Workspace{Config: config}).BuildZset(members, true, uncounted)
		for {
			if got.IsPacked() != want.IsPacked() || !bytes.Equal(scanned(&got), scanned(&want)) {
				t.Fatalf("%d members: the contents differ", n)
			}
			if got.z != nil && (got.z.Bytes() != want.z.Bytes() || !sameTree(got.z.order.root, want.z.order.root)) {
				t.Fatalf("%d members: the sizes or the trees differ", n)
			}
			if got.Len() == 0 {
				break
			}
			count := 1 + r.IntN(min(got.Len(), 700))
			rank := r.IntN(got.Len() - count + 1)
			for _, m := range want.Range(rank, count, uncounted) {
				if score, found := got.Score(m.Bytes()); !found || score != m.Score {
					t.Fatalf("%d members: %v has the score %v, %v", n, m, score, found)
				}
				want.Delete(m.Bytes())
			}
			got.DeleteRange(rank, count)
		}
	}
}

func TestBulkBuiltZsetMatchesIncrementalInserts(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	w := Workspace{Config: &Config{Limits: DefaultLimits()}}
	for round, n := range []int{128, 128, 129, 129, 3000} {
		members, want := someScored(r, n, round%2 == 1), w.Zset(keyspace.Record{}, false, nil)
		for _, m := range members {
			want.Set(m.Bytes(), m.Score)
		}
		if _, ok := w.BigZsetOf(append(slices.Clone(members), members[n/2]), uncounted); ok {
			t.Fatalf("%d members: a duplicate is accepted", n)
		}
		got, ok := w.BigZsetOf(members, uncounted)
		if ok == want.IsPacked() {
			t.Fatalf("%d members: built: %v", n, ok)
		}
		if ok && (!bytes.Equal(scanned(&got), scanned(&want)) || got.z.Bytes() != want.z.Bytes() ||
			!sameTree(got.z.order.root, want.z.order.root)) {
			t.Fatalf("%d members: the sorted sets differ", n)
		}
	}
}

func TestZsetIndexWithEqualHashes(t *testing.T) {
	seed, seen := new([4]uint64), map[uint32]string{}
	for i := 0; ; i++ {
		name := strconv.Itoa(i)
		hash := hashField(seed, []byte(name))
		if other, has := seen[hash]; has {
			z := loadBigZset(seed, []Scored{{1, max(name, other)}, {2, min(name, other)}}, uncounted)
			checkZset(t, "equal hashes", z, map[string]float64{max(name, other): 1, min(name, other): 2})
			return
		}
		seen[hash] = name
	}
}

func TestZsetRanksAndRanges(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	for _, n := range []int{1, 5, 17, 100, 300} {
		w := Workspace{Config: &Config{Limits: DefaultLimits()}}
		w.Config.Limits.ZsetMaxListpackValue = 1 << 20
		s, members := w.Zset(keyspace.Record{}, false, nil), someScored(r, n, true)
		for range 3 {
			for i, m := range someScored(r, n, false) {
				members[i].Score = m.Score
				s.Set(members[i].Bytes(), m.Score)
			}
		}
		want, plain := inOrder(members), packNew(nil)
		for i, m := range want {
			plain = packAppend(packAppend(plain, m.Bytes()), appendScore(nil, m.Score))
			below := slices.IndexFunc(want, func(x Scored) bool { return x.Score == m.Score })
			upTo := i
			for upTo < n && want[upTo].Score == m.Score {
				upTo++
			}
			rank := s.RankAt(s.Find(m.Bytes()), m.Bytes())
			got := fmt.Sprint(rank, s.CountBelow(m.Score, false), s.CountBelow(m.Score, true))
			if got != fmt.Sprint(i, below, upTo) {
				t.Fatalf("%d members: ranks of %v: %s, want %d %d %d", n, m, got, i, below, upTo)
			}
			var walked []Scored
			count := r.IntN(n - i + 1)
			s.Walk(i, count, i%2 == 1, true, func(m Element, score float64) {
				walked = append(walked, Scored{score, string(m.Append(nil))})
			})
			if i%2 == 1 {
				slices.Reverse(walked)
			}
			if !slices.Equal(walked, want[i:i+count]) || !slices.Equal(s.Range(i, count, uncounted), walked) {
				t.Fatalf("%d members: wrong range of %d from %d", n, count, i)
			}
		}
		if s.IsPacked() && !bytes.Equal(s.pack, plain) {
			t.Fatalf("%d members: the bytes differ", n)
		}
	}
}

func TestZsetUnionGrows(t *testing.T) {
	w := Workspace{Config: new(Config)}
	u, members := w.ZsetUnion(0), someScored(rand.New(rand.NewPCG(6, 6)), 3000, false)
	for round := range 2 {
		for _, m := range members {
			if got, isNew := u.Add(m, uncounted); *got != m || isNew != (round == 0) {
				t.Fatalf("round %d: %v gives %v, %v", round, m, *got, isNew)
			}
		}
	}
}
