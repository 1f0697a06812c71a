package core

// The prices of writes are tens of times higher than the real growth of the indexes, so the leader keeps correcting the
// estimate (indexes_estimate.go). Nothing in this file is replicated state.

// reportsPerCeiling is the memory ceiling divided by the excess of the estimate at which the leader reports again.
const reportsPerCeiling = 64

// ReportSize adds an operation that corrects the estimated size of the search indexes, if that estimate is missing, too
// low or much too high. It reports whether it has added the operation. The leader calls ReportSize between entries.
func (bs Builds) ReportSize(b *BatchWriter) bool {
	ix, limit := bs.ix, bs.ix.memory.ownLimit
	if !ix.keepsEstimate() || limit.Bytes == 0 {
		return false
	}

	size, isComplete := ix.measureAccepted()
	switch {
	case isComplete:
		ix.projection.end()
	case ix.estimate.isValid:
		size = ix.projection.finalBytes(ix.entry.term, ix.estimate.bytes(), size)
	default:
		return false // Nothing says how large the indexes will become.
	}

	if ix.estimate.isValid {
		excess := ix.estimate.bytes() - size
		if excess >= 0 && excess < limit.Ceiling()/reportsPerCeiling {
			return false
		}
	}

	b.beginOp(opIndexSize)
	b.data = sizeReport{size, ix.estimate.currentMark}.append(b.data)
	return true
}

// measureAccepted returns the bytes that this node has built of the indexes that count toward maxmemory, and whether
// those indexes have scanned all keys.
func (ix *indexes) measureAccepted() (built int, isComplete bool) {
	isComplete = true
	for number := range ix.data.dbsInUse {
		if ix.catalogOf(number).len() == 0 || !ix.data.ownsDB(number) {
			continue
		}

		k := ix.ofKeyspace(number)
		k.recountBytes()
		built += k.bytes - k.pendingBytes
		isComplete = isComplete && k.hasScannedAccepted()
	}
	return built, isComplete
}

// projection bounds the final size of the accepted indexes at a leader that is still building them. Without the reports
// of such a leader, even light traffic would soon take the estimate to the limit.
//
// A document adds at least as many new words to a partial index as to the complete index, so the leader can measure
// the growth. Freed memory is never subtracted, because the scan may find the freed words again in other documents.
type projection struct {
	// term is the term in which the projection began, or 0. A later term ends the projection, because the node may
	// have lost the leadership, or may have replayed better reports since then.
	term       uint64
	baseBytes  int // baseBytes is the estimate at the beginning.
	addedBytes int // addedBytes is the growth by writes since the beginning.
}

// isActiveIn reports whether the leader began to project the size of the search indexes in the given Raft term, and has
// not ended the projection.
func (p *projection) isActiveIn(term uint64) bool { return p.term != 0 && p.term == term }

func (p *projection) add(bytes int64) { p.addedBytes = min(p.addedBytes+int(max(bytes, 0)), growthMax) }

// end discards the projected size of the search indexes. It must be called when the accepted indexes change for any
// reason other than a write or their initial scan.
func (p *projection) end() { *p = projection{} }

// finalBytes predicts the size that the search indexes will have when the leader has finished building them. The
// prediction is the estimate at the start of the projection plus the growth by writes since then, limited to the range
// from the bytes already built to the current estimate. finalBytes starts a projection if none is active in this Raft
// term.
func (p *projection) finalBytes(term uint64, estimated, built int) int {
	if !p.isActiveIn(term) {
		*p = projection{term: term, baseBytes: estimated}
	}

	// The built part has every document that was written since the beginning, and so bounds the growth too.
	projected := p.baseBytes + min(p.addedBytes, built)
	return max(min(projected, estimated), built)
}

// reindexAndProject reindexes a key in one index, and adds the growth to the leader's projection of the indexes' final
// size. HiddenGrowth covers the bytes by which a complete index could grow more than the partly built index.
func (ix *indexes) reindexAndProject(k *keyspaceIndexes, b *builtIndex, rec Record, ch *keyChange) {
	size := func() int64 { return int64(k.sizeOf(b)) + searchIndex(b).HiddenGrowth() }

	before := size()
	b.reindexChange(rec, ch, ix.entry.clockMs, &ix.document)
	ix.projection.add(size() - before)
}
