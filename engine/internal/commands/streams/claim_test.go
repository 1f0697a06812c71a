package streams

import (
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

func TestPendingListKeepsItsOrderInSmallChunks(t *testing.T) {
	for _, n := range []int{0, 1, 1023, 1024, 1025, 5000} {
		var list pendingList
		want := make([]value.PendingEntry, n)
		for i := range want {
			want[i].DeliveredMs = int64(i)
			list.add(want[i])
		}

		if got := slices.Collect(list.all); !slices.Equal(got, want) || list.len != n {
			t.Errorf("a list of %d entries has the length %d, and yields %d entries", n, list.len, len(got))
		}
		for _, chunk := range list.chunks {
			if len(chunk) > 1024 {
				t.Errorf("a list of %d entries has a chunk of %d", n, len(chunk))
			}
		}
	}
}
