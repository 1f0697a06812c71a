package node

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/gcpace"
)

// defragmentation decides when the engine defragments the heap. A pass begins when a garbage collection has found
// fragmentation that endangers the memory limit, so a healthy node does no such work. Each collection causes at most
// one pass, which bounds the cost if the holes are in memory that the engine cannot move.
type defragmentation struct {
	lastFragmentedResult uint64 // the result of gcpace.Fragmented that caused the last pass
	writtenBytes         int    // bytes of the entries since the last pass began
}

const (
	// defragmentWrittenMin is the least size of the entries between two passes. A pass makes garbage, so an idle node
	// would otherwise alternate between passes and collections.
	defragmentWrittenMin = 1 << 20
	// defragmentFactor is the size of the values that a pass visits for each written byte. A pass frees a sixteenth of
	// the visited memory, so it is faster than writers that replace all data.
	defragmentFactor = 64

	// These sizes of the values that are visited after one entry, and in one turn of the event loop, limit the delay of
	// clients.
	defragmentEntryMax = 8 << 20
	defragmentBudget   = 1 << 20
)

// afterEntry defragments a part of the heap in proportion to the size of the entry that was just applied. The steps in
// each event loop iteration alone would not keep up with large batches, or with the replay of the log. A new pass over
// the data begins if another garbage collection has found fragmentation, and enough was written since the last pass.
func (d *defragmentation) afterEntry(e *engine.Engine, entryBytes int) {
	d.writtenBytes += entryBytes
	finding := gcpace.Fragmented()
	if finding != d.lastFragmentedResult && d.writtenBytes >= defragmentWrittenMin && e.BeginDefragment() {
		*d = defragmentation{lastFragmentedResult: finding}
	}
	e.Defragment(min(entryBytes, defragmentEntryMax/defragmentFactor) * defragmentFactor)
}
