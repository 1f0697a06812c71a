package resp

import "time"

// cause is the reason why a node does not serve reads or writes. The names appear in INFO, in RAFT STATUS and in
// messages between nodes, so a name never changes, and readers must expect names that they do not know.
type cause string

// The causes.
const (
	causeNone            cause = ""
	causeLoading         cause = "loading"
	causeRemoved         cause = "removed"
	causeNoLeader        cause = "no-leader"
	causeNoQuorum        cause = "no-quorum"
	causeBehind          cause = "behind"
	causeDiskStalled     cause = "disk-stalled"
	causeDiskFull        cause = "disk-full"
	causeBusy            cause = "busy"
	causePaused          cause = "paused"
	causeMemoryFull      cause = "memory-full"
	causeReadOnly        cause = "read-only"
	causeCopying         cause = "copying"
	causeDatabaseMissing cause = "database-missing"
	causeUnreachable     cause = "unreachable" // only for another shard
)

var causeTexts = map[cause]string{
	causeLoading:         "the node is loading its data or catching up",
	causeRemoved:         "the node was removed from its cluster",
	causeNoLeader:        "no leader is reachable",
	causeNoQuorum:        "the leader gets no replies from a quorum",
	causeBehind:          "the node is far behind the leader",
	causeDiskStalled:     "the disk of the node is stalled",
	causeDiskFull:        "the disk is full",
	causeBusy:            "a script or another long command is running",
	causePaused:          "CLIENT PAUSE is in effect",
	causeMemoryFull:      "memory is full",
	causeReadOnly:        "the cluster is a read-only replica",
	causeCopying:         "the cluster is loading a full copy from its primary",
	causeDatabaseMissing: "a database is on no shard",
	causeUnreachable:     "no node of the shard is reachable",
}

// text returns a readable description of the cause for messages, such as "no leader is reachable".
func (c cause) text() string {
	if text, ok := causeTexts[c]; ok {
		return text
	}
	return string(c)
}

// word returns the cause's name as INFO and RAFT STATUS show it, or "ok" for causeNone.
func (c cause) word() string {
	if c == causeNone {
		return "ok"
	}
	return string(c)
}

// isLocal reports whether the cause may affect only this node, so that a client could be served after reconnecting to
// another node.
func (c cause) isLocal() bool {
	return c == causeRemoved || c == causeNoLeader || c == causeNoQuorum || c == causeBehind || c == causeDiskStalled
}

// stopsLog reports whether the cause keeps the node from applying new log entries. Blocking commands then cannot time
// out normally, because their timeouts go through the log.
func (c cause) stopsLog() bool { return c.isLocal() || c == causeDiskFull || c == causeLoading }

// outage says why requests of one kind fail, and since when. In the zero value, the requests succeed.
type outage struct {
	cause cause
	since time.Duration
}

// set records the current cause. since becomes the start time only if there was no outage before, so a change of cause
// does not restart the outage.
func (o *outage) set(c cause, since time.Duration) {
	if o.cause == causeNone {
		o.since = since
	}
	o.cause = c
}
