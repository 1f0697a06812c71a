package sim

import (
	"bytes"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// GapEntry implements cluster.Gapped. It returns the entry that marks a possible loss of entries. No client proposed
// that entry, so its proposal ID is 0.
func (m *machine) GapEntry() []byte {
	return append(make([]byte, proposalIDBytes), engine.GapBatch()...)
}

// checkGapMarker checks that the log records a loss of entries. If e is the first applied entry of a term after the
// loss, e must be the marker (GapEntry), or the run fails. Entries of older terms may precede the marker, because
// uncommitted entries can survive in the new leader's log.
func (b *stateChecker) checkGapMarker(p *proc, e *cluster.Entry) {
	if b.replaced.unmarked == 0 || e.Term <= b.replaced.unmarked {
		return
	}
	b.replaced.unmarked = 0
	if !bytes.Equal(e.Data, p.machines[b.group].GapEntry()) && !b.w.mayMissLoss() {
		b.w.failf("group %d: entry %d takes the place of a lost one, and does not say so", b.group, e.Index)
	}
}

// mayMissLoss reports whether the run excuses a loss of entries that the cluster has neither marked nor reported. No
// node knows which entries a disk copy lacks.
func (w *world) mayMissLoss() bool { return w.excuseIf(lossOfCopyUnreported, w.hasCopies) }
