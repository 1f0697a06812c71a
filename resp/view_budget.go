package resp

import (
	"io"

	"github.com/laurocaetano/foxtail/engine"
)

// ViewKeeper is an optional interface of a Replica. An open snapshot keeps overwritten values in memory, and a
// ViewKeeper bounds that memory by slowing down writes.
type ViewKeeper interface {
	// KeepView starts limiting the memory that the snapshot retains. passes is the number of times that the snapshot
	// will be encoded. The encoder, on any goroutine, must also write its output to progress, and the event loop must
	// call end before it releases the snapshot.
	//
	// If the budget is exhausted nevertheless, giveUp, unless nil, is called on the event loop, and writes to progress
	// fail.
	KeepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, end func())
}

// keepView limits the memory that a snapshot retains while it is encoded, if maxmemory is set and the replica is a
// ViewKeeper. See ViewKeeper.KeepView for the parameters. The caller must call release, which also releases the
// snapshot.
func (e *env) keepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, release func()) {
	keeper, ok := e.replica.(ViewKeeper)
	if !ok || e.lim.maxMemory == 0 {
		return io.Discard, state.Release
	}
	progress, end := keeper.KeepView(state, passes, giveUp)
	return progress, func() {
		end()
		state.Release()
	}
}
