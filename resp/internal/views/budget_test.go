package views

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestViewIsNotBlamedForDataThatGrewBeforeIt(t *testing.T) {
	began := Memory{Engine: engine.New(engine.Options{}), Data: 900 << 20, Heap: 600 << 20, IsLimited: true}
	for heap, want := range map[int]bool{920 << 20: false, 1000 << 20: true} {
		now := began
		now.Now = 2 * gracePeriod
		now.Heap = heap
		now.IsHeapFull = true
		if got := isExceeded(began, now); got != want {
			t.Errorf("with a heap of %d MB, the view is revoked: %v, want %v", heap>>20, got, want)
		}
	}
}
