package ordinal

import (
	"fmt"
	"slices"
	"testing"
)

func TestNames(t *testing.T) {
	for name, want := range map[string]bool{
		"my-fox-2": false, "my-fox-3": true, "my-fox-255": true,
		"my-fox-03": false, "my-fox-+3": false, "my-fox-256": false, "fox-3": false, "-3": false, "3": false, "": false,
	} {
		if got := (Set{"my-fox", 3}).Excludes(name); got != want || (Set{}).Excludes(name) {
			t.Errorf("%q is excluded: %v, want %v, and never by the zero set", name, got, want)
		}
	}
	if got := Addresses("a-1", "s:1", 0); !slices.Equal(got, []string{"a-0.s:1", "a-1.s:1"}) {
		t.Errorf("without a size: %q", got)
	}
}

func TestNext(t *testing.T) {
	for _, c := range []struct {
		name       string
		size, want int
		copies     []int
	}{
		{"only the new members and one old member know", 3, 3, []int{5, 3, 3, 5, 5}},
		{"most old members know", 3, 5, []int{5, 5, 3}},
		{"a stale copy", 5, 5, []int{3, 5, 5, 5, 5}},
		{"the terminating members never know", 5, 3, []int{3, 3, 5, 5, 5}},
		{"down to one", 3, 1, []int{1, 3, 3}},
		{"half is no majority", 3, 3, []int{2, 3, 3}},
		{"zero", 3, 3, []int{0, 0, 0}},
		{"too large", 1, 1, []int{MaxSize + 1}},
	} {
		reports := map[string]int{}
		for i, size := range c.copies {
			reports[fmt.Sprint("fox-", i)] = size
		}
		if got := (Set{"fox", c.size}).Next("fox-0", reports); got.Size != c.want {
			t.Errorf("%s: the size is %d, want %d", c.name, got.Size, c.want)
		}
	}
}
