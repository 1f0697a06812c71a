package metadata

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// A full list drops acknowledged losses first, and a repeated report does not undo an acknowledgement.
func TestMergeLossesDropsAcknowledgedLossesFirst(t *testing.T) {
	list := []nodestatus.Loss{{UnixMs: -1}, {UnixMs: -2, Acknowledged: true}}
	if list = MergeLosses(list, []nodestatus.Loss{{UnixMs: -2}}); len(list) != 2 || !list[1].Acknowledged {
		t.Fatalf("after a repeated report: %+v, want the same list", list)
	}
	for i := range lossesMax - 1 {
		list = MergeLosses(list, []nodestatus.Loss{{UnixMs: int64(i)}})
	}
	if len(list) != lossesMax || list[0].UnixMs != -1 || list[1].UnixMs != 0 {
		t.Errorf("the full list is %+v, want %d losses without the acknowledged one", list, lossesMax)
	}
}
