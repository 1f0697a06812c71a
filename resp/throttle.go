package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Clients are not read while their writes would only pile up (isThrottling). That usually ends with the next entry. But
// a replica can also hold back all writes for seconds, to stay within its memory. Then only the connections that write
// wait: the others are served, up to their first write.

// WritesHeld is the result of Replica.InFlight while the replica holds back all writes.
const WritesHeld = 1 << 30

func (w *writes) areHeld() bool { return w.replica.InFlight() == WritesHeld }

// mustWait reports whether a connection is neither read nor parsed for now. REQUIRES: the server is throttling.
func (w *writes) mustWait(c *Conn) bool {
	return !w.areHeld() || c.queue.hasWrite() || c.queue.isThrottled || c.in.Lacking() >= wire.BlobMin
}

// hasWrite reports whether a write is among the unanswered requests.
func (q *queue) hasWrite() bool {
	return q.lastWrite >= q.head && q.lastWrite < len(q.requests) && q.requests[q.lastWrite].kind == requestWrite
}

// postponesWrite reports whether the write that is being admitted has to wait outside the batch.
func (w *writes) postponesWrite(c *Conn) bool {
	c.queue.isThrottled = w.areHeld()
	return c.queue.isThrottled
}

// execWrites reports whether a command runs a transaction that has a write.
func execWrites(m *multi, cmd *command) bool {
	for i := 0; cmd.row.Flags&runsQueued != 0 && i < len(m.steps); i++ {
		if st := &m.steps[i]; st.cmd.kind == kindWrite || st.cmd.row.Flags&engine.CatScripting != 0 {
			return true
		}
	}
	return false
}

// allWait reports whether none of the connections can continue. REQUIRES: the server is throttling.
func (w *writes) allWait(conns []*Conn) bool {
	if !w.areHeld() {
		return true
	}
	for _, c := range conns {
		if !w.mustWait(c) {
			return false
		}
	}
	return true
}
