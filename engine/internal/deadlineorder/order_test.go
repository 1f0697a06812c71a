package deadlineorder

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

type field struct {
	ms   int64
	name string
}

func check(t *testing.T, o *Order, want []field) {
	t.Helper()
	slices.SortFunc(want, func(a, b field) int { return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.name, b.name)) })
	var got []field
	size := 0
	o.Each(func(ms int64, name []byte) { got, size = append(got, field{ms, string(name)}), size+len(name) })
	if !slices.Equal(got, want) || o.Len() != len(want) || o.NameBytes() != size {
		t.Fatalf("the order of %d fields differs from the %d expected", o.Len(), len(want))
	}
	if len(want) > 0 && want[0] != (field{o.FirstDeadline(), string(o.FirstName())}) {
		t.Fatalf("the first field is %q, want %v", o.FirstName(), want[0])
	}
	for i, f := range want {
		if (i == 0 || want[i-1].ms < f.ms) && o.CountDue(f.ms-1) != i {
			t.Fatalf("%d fields are due before %d, want %d", o.CountDue(f.ms-1), f.ms, i)
		}
	}
}

// The tree grows to three levels and shrinks until it is empty. Clones that are taken in between must keep their
// contents.
func TestOrderAndClonesEqualSortedSlices(t *testing.T) {
	const growingSteps = 30_000
	for _, lengths := range [][]int{{0, 3, inlineMax - 5, 300}, {inlineMax - 5}} {
		r, o, all := rand.New(rand.NewPCG(1, 2)), New(), []field{{1<<48 - 1, ""}}
		o.Insert(all[0].ms, nil)
		for step := 0; step < growingSteps || len(all) > 0; step++ {
			if len(all) == 0 || r.IntN(5) > 0 == (step < growingSteps) {
				name := strconv.Itoa(step) + strings.Repeat("x", lengths[r.IntN(len(lengths))])
				f := field{[]int64{7, int64(step), r.Int64N(1 << 48)}[r.IntN(3)], name}
				o.Insert(f.ms, []byte(f.name))
				all = append(all, f)
			} else {
				i := r.IntN(len(all))
				o.Delete(all[i].ms, []byte(all[i].name))
				all[i], all = all[len(all)-1], all[:len(all)-1]
			}
			if step%7001 == 0 {
				frozen := o.Clone()
				if step%2 == 0 {
					o, frozen = frozen, o
				}
				defer check(t, frozen, slices.Clone(all))
			}
		}
		check(t, o, nil)
	}
}
