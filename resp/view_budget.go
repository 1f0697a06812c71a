package resp

import (
	"io"

	"github.com/laurocaetano/foxtail/engine"
)

// ViewKeeper is a Replica that limits the old values which a frozen state retains, by slowing down writes.
type ViewKeeper interface {
	// KeepView begins that for a state which is about to be encoded so many times. Any goroutine writes the encoded
	// bytes to progress too, and the loop calls end before it releases the state. giveUp, if not nil, is called on the
	// loop when the budget is used up all the same. Writes to progress then fail.
	KeepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, end func())
}

// keepView is ViewKeeper.KeepView for any replica. release also releases the state.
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
