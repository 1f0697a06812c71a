package resp

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestViewBudgetIgnoresDataThatGrewBeforeTheView(t *testing.T) {
	began := viewMemory{
		engine: engine.New(engine.Options{}), dataBytes: 900 << 20, heapBytes: 600 << 20, isLimited: true,
	}
	for heap, want := range map[int]bool{920 << 20: false, 1000 << 20: true} {
		now := began
		now.measuredAt = 2 * viewGracePeriod
		now.heapBytes = heap
		now.isHeapFull = true
		if got := viewsExceedBudget(began, now); got != want {
			t.Errorf("with a heap of %d MB, the view is revoked: %v, want %v", heap>>20, got, want)
		}
	}
}
