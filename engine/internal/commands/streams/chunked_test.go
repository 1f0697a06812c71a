package streams

import (
	"slices"
	"testing"
)

func TestChunkedListKeepsItsOrderInSmallChunks(t *testing.T) {
	for _, n := range []int{0, 1, chunkLen - 1, chunkLen, chunkLen + 1, 2 * chunkLen, 5000} {
		var list chunked[int]
		want := make([]int, n)
		for i := range want {
			want[i] = i
			list.add(i)
		}

		if got := slices.Collect(list.all); !slices.Equal(got, want) || list.len() != n {
			t.Errorf("a list of %d items has the length %d, and yields %d items", n, list.len(), len(got))
		}
		if len(list.last) > chunkLen {
			t.Errorf("a list of %d items grows a chunk of %d", n, len(list.last))
		}
	}
}
