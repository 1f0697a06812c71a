package sim

import (
	"bytes"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// GapEntry implements cluster.Gapped. The entry belongs to no proposal, and is number 0 of all.
func (m *machine) GapEntry() []byte {
	return append(make([]byte, proposalIDBytes), engine.GapBatch()...)
}

// saysGap fails the run if an entry that takes the place of lost ones does not say that there were some. Nodes of an
// older version don't know how, and none knows of what is missing in old copies of disks.
func (b *stateChecker) saysGap(p *proc, e *cluster.Entry) {
	if !b.w.updates && !b.w.hasCopies && !bytes.Equal(e.Data, p.machines[b.group].GapEntry()) {
		b.w.failf("group %d: entry %d takes the place of a lost one, and does not say so", b.group, e.Index)
	}
}
