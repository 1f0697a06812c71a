// Package cause names the reasons why a node does not serve reads or writes. The names appear in INFO, in RAFT STATUS
// and in messages between nodes, so a name never changes, and readers must expect names that they do not know.
package cause

import "time"

// Cause is why requests fail or wait.
type Cause string

// The causes.
const (
	None            Cause = ""
	Loading         Cause = "loading"
	Removed         Cause = "removed"
	NoLeader        Cause = "no-leader"
	NoQuorum        Cause = "no-quorum"
	Behind          Cause = "behind"
	DiskStalled     Cause = "disk-stalled"
	DiskFull        Cause = "disk-full"
	Busy            Cause = "busy"
	Paused          Cause = "paused"
	MemoryFull      Cause = "memory-full"
	ReadOnly        Cause = "read-only"
	Copying         Cause = "copying"
	DatabaseMissing Cause = "database-missing"
	Unreachable     Cause = "unreachable" // only for another shard
)

var texts = map[Cause]string{
	Loading:         "the node is loading its data or catching up",
	Removed:         "the node was removed from its cluster",
	NoLeader:        "no leader is reachable",
	NoQuorum:        "the leader gets no replies from a quorum",
	Behind:          "the node is far behind the leader",
	DiskStalled:     "the disk of the node is stalled",
	DiskFull:        "the disk is full",
	Busy:            "a script or another long command is running",
	Paused:          "CLIENT PAUSE is in effect",
	MemoryFull:      "memory is full",
	ReadOnly:        "the cluster is a read-only replica",
	Copying:         "the cluster is loading a full copy from its primary",
	DatabaseMissing: "a database is on no shard",
	Unreachable:     "no node of the shard is reachable",
}

// Text returns a readable description of the cause for messages, such as "no leader is reachable".
func (c Cause) Text() string {
	if text, ok := texts[c]; ok {
		return text
	}
	return string(c)
}

// Word returns the cause's name as INFO and RAFT STATUS show it, or "ok" for None.
func (c Cause) Word() string {
	if c == None {
		return "ok"
	}
	return string(c)
}

// IsLocal reports whether the cause may affect only this node, so that a client could be served after reconnecting to
// another node.
func (c Cause) IsLocal() bool {
	return c == Removed || c == NoLeader || c == NoQuorum || c == Behind || c == DiskStalled
}

// StopsLog reports whether the cause keeps the node from applying new log entries. Blocking commands then cannot time
// out normally, because their timeouts go through the log.
func (c Cause) StopsLog() bool { return c.IsLocal() || c == DiskFull || c == Loading }

// Outage says why requests of one kind fail, and since when. In the zero value, the requests succeed.
type Outage struct {
	Cause Cause
	Since time.Duration
}

// Set records the current cause. since becomes the start time only if there was no outage before, so a change of cause
// does not restart the outage.
func (o *Outage) Set(c Cause, since time.Duration) {
	if o.Cause == None {
		o.Since = since
	}
	o.Cause = c
}
