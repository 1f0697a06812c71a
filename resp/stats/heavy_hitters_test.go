package stats

import (
	"strconv"
	"testing"
)

// A key that becomes hot late, through many small increments, must be found among the many keys that came before it.
func TestHeavyHittersFindKeyThatBecomesHotLate(t *testing.T) {
	var h Heaviest
	for i := range 200_000 {
		h.Add(strconv.AppendInt(nil, int64(i), 10), 100)
		if i%10 == 0 {
			h.Add([]byte("always"), 100)
		}
		if i >= 100_000 {
			h.Add([]byte("late"), 1)
		}
	}
	top := h.Top(3)
	if top[0] != (Heavy{"always", 2_000_000}) || top[1].Key != "late" || top[1].Sum < 90_000 || top[2].Sum != 100 {
		t.Errorf("got %v", top)
	}
	if len(h.keys) > 2*heaviestKept {
		t.Errorf("%d keys are kept", len(h.keys))
	}
}
