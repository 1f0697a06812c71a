package bloom

import "testing"

func TestCopiedBytes(t *testing.T) {
	f, err := New(Options{ErrorRate: 0.01, Capacity: 1_000_000, NonScaling: true})
	if err != nil {
		t.Fatal(err)
	}
	for items, want := range map[int]int{1: 7 * pageBytes, 10: 70 * pageBytes, 1000: f.ArrayBytes()} {
		if got := f.CopiedBytes(items); got != want {
			t.Errorf("%d items: got %d, want %d", items, got, want)
		}
	}
}
