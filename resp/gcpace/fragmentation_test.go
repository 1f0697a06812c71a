package gcpace

import (
	"math"
	"testing"
)

func TestOnlyLastingHolesNearTheLimitCountAsFragmentation(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		name               string
		limit, live, holes int64
		allocated, want    uint64
	}{
		{"a full cache whose values change their size", 1360, 1050, 200, 100, 1},
		{"a full cache that fills its holes again", 1360, 1050, 250, 250, 0},
		{"a heap above the limit with few holes", 1360, 1500, 40, 1, 0},
		{"a node with much room", 10_000, 1050, 500, 100, 0},
		{"a node without a limit", math.MaxInt64 / mb, 1050, 500, 100, 0},
	} {
		before := Fragmented()
		var last cycle
		last.next(5000 * mb)
		last.next((5000 + c.allocated) * mb)
		last.judge(c.limit*mb, c.live*mb, 0) // a sample before the garbage collector has swept
		last.judge(c.limit*mb, c.live*mb, c.holes*mb)
		last.judge(c.limit*mb, c.live*mb, c.holes*mb)
		if got := Fragmented() - before; got != c.want {
			t.Errorf("%s: %d collections were counted, want %d", c.name, got, c.want)
		}
	}
}
