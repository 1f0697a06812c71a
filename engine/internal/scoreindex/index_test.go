package scoreindex

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestCollidingHashesAreOrderedByMember(t *testing.T) {
	const n, perHash = 1000, 200
	hashOf := func(i int) uint32 { return []uint32{0, 1, 1 << 31, 1<<32 - 2, 1<<32 - 1}[i/perHash] }
	var members []string
	for i := range n {
		members = append(members, strconv.Itoa(n+i))
	}
	x, order := Load(0, nil), rand.New(rand.NewPCG(1, 2)).Perm(n)
	for _, i := range order {
		at, _ := x.Find(hashOf(i), []byte(members[i]))
		x.Insert(at, members[i], float64(i))
	}
	clone := x.Clone()
	for _, i := range order {
		at, e := x.Find(hashOf(i), []byte(members[i]))
		if e == nil || e.Score() != float64(i) {
			t.Fatalf("member %d has the entry %v", i, e)
		}
		x.Delete(at)
	}
	if x.Len() != 0 || len(x.buckets) != 1 {
		t.Errorf("the emptied index has %d members in %d buckets", x.Len(), len(x.buckets))
	}
	for _, x := range []Index{clone, Load(n, func(i int) Entry { return NewEntry(hashOf(i), members[i], 0) })} {
		cursor := uint64(0)
		for want := range slices.Chunk(members, perHash) {
			var got []string
			cursor = x.Scan(cursor, 1, func(member string, _ float64) { got = append(got, member) })
			if !slices.Equal(got, want) {
				t.Fatalf("the scan returns %v, want %v", got, want)
			}
		}
		if cursor != 0 {
			t.Errorf("the scan ends with cursor %d", cursor)
		}
	}
}
