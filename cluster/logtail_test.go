package cluster

import "testing"

func TestIndexBefore(t *testing.T) {
	c := catchUp{appliedBytes: 1000, marks: []logMark{{10, 0}, {5000, 100}, {5001, 500}, {5002, 900}}}
	for bytes, want := range map[int64]uint64{0: 5002, 100: 5002, 101: 5001, 500: 5001, 900: 5000, 1000: 10, 1001: 0} {
		if got := c.indexBefore(bytes); got != want {
			t.Errorf("%d bytes follow entry %d, want %d", bytes, got, want)
		}
	}
}
