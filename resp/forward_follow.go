package resp

import "time"

// A forwarded session connects to the target shard's leader, and reconnects when the leader changes. A leader steps
// down when its network or disk is slow, so a session that stayed with the old leader would remain slow.

// supersedable is a ForwardSocket that can tell whether a new session would open at another node.
type supersedable interface{ IsSuperseded() bool }

// followPeriod is the interval at which a forwarded session checks whether its shard has a new leader. Most requests
// thus avoid the cost of the check.
const followPeriod = 100 * time.Millisecond

// followLeader closes the session before a call is sent if the shard has a new leader, so that the call opens a
// session there. If replies are outstanding, it keeps the session and returns true. The caller must then stop parsing
// until the call is answered, or a client that always has requests in flight would never switch.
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
