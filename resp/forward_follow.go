package resp

import "time"

// A session at another shard opens at that shard's leader. A leader gives way when its links or its disk are slow, so a
// session that stayed there would keep a client of two healthy nodes slow. The session therefore follows the leader.

// supersedable is a ForwardSocket that can tell whether a new session would open at another node.
type supersedable interface{ IsSuperseded() bool }

// followPeriod is the time between two such checks, which keeps their cost away from most requests.
const followPeriod = 100 * time.Millisecond

// followLeader ends a superseded session before a call is sent, so that the call opens a new session. If replies are
// outstanding, the session stays, and the result is true: the call must then be a barrier, because a client that always
// has requests under way would otherwise never leave.
func (f *forwardSession) followLeader(call *forwardedCall) (mustDrain bool) {
	now := f.conn.srv.now.Mono
	// Watched keys belong to the session. So may the state of a request that names its shard, such as a backup.
	if now < f.followAt || f.isWatch || call.watches || call.shard != 0 {
		return false
	}
	if sock, ok := f.sock.(supersedable); !ok || !sock.IsSuperseded() {
		f.followAt = now + followPeriod
		return false
	}
	if len(f.calls) > 0 {
		return true
	}
	f.lost()
	return false
}
