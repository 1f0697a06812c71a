package value

import "testing"

func TestPrefetcherReadsOnlyShortStoredMembers(t *testing.T) {
	for length, want := range map[int]int{256: 256, 257: 0} {
		z := newBigZset(&[4]uint64{1, 2, 3, 4})
		z.set(make([]byte, length), 1)

		var p Prefetcher
		p.Add(z, nil, nil)
		p.Run()
		if len(p.member) != want {
			t.Errorf("the prefetcher copies %d bytes of a member of %d bytes, want %d", len(p.member), length, want)
		}
	}
}
