package resp

import (
	"math"
	"slices"
)

// Unloading is called when the node releases its keys to make room for a snapshot. Until Reloaded, commands that need
// data get -LOADING, and so do those that wait and are certainly not applied. The engine keeps its users, so
// authentication works as before.
func Unloading(s *Server) {
	s.SetLoading(true)
	s.busy.busyState = busyState{on: true, suspended: true, waiting: s.busy.waiting} // nothing may read keys (B1)
	s.writes.refuseAll(errLoading)
	s.reads.end(math.MaxUint64, func(c *Conn) { c.queue.failReads(math.MaxUint64, errLoading) })
	s.clients.retryPostponed()
}

// Reloaded is called after Restored, when the node has keys again. wentBack reports whether the new state is older than
// the released one. A read that was confirmed for the released state must not see the older one, so the connections
// with requests under way are closed then.
func Reloaded(s *Server, wentBack bool) {
	for _, c := range slices.Clone(s.clients.order) {
		if wentBack && !c.closed && !c.queue.empty() {
			c.kill()
		}
	}
	s.CaughtUp()
}
