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
//
// Runs with upgrades or restored disk copies are exempt: older versions write no marker, and no node knows which
// entries a disk copy lacks.
func (b *stateChecker) checkGapMarker(p *proc, e *cluster.Entry) {
	if b.replaced.unmarked == 0 || e.Term <= b.replaced.unmarked {
		return
	}
	b.replaced.unmarked = 0
	if !b.w.updates && !b.w.hasCopies && !bytes.Equal(e.Data, p.machines[b.group].GapEntry()) {
		b.w.failf("group %d: entry %d takes the place of a lost one, and does not say so", b.group, e.Index)
	}
}
