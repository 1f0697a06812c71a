package node

import (
	"errors"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

var (
	_ resp.Observer   = replica{}
	_ resp.Leadership = replica{}
)

// ProbeRead implements resp.Observer by starting a linearizable read that tests whether this node can serve reads.
func (r replica) ProbeRead() (ticket uint64, now bool) {
	if r.node == nil {
		return 0, false
	}
	return r.node.Serving().ProbeRead()
}

// Progress implements resp.Observer by returning the node's replication and disk status, which is zero until the Raft
// log is open.
func (r replica) Progress() resp.Progress {
	if r.node == nil {
		return resp.Progress{}
	}
	p := r.node.Serving().Progress()
	return resp.Progress{
		Applied: p.Applied, Removed: p.Removed, Leads: p.Leads, HearsLeader: p.HearsLeader, Behind: p.Behind,
		Pending: p.Pending, DiskStalled: p.DiskStalled, DiskFull: p.DiskFull, QuorumLacksSpace: p.QuorumLacksSpace,
		OthersHaveRoom: p.OthersHaveRoom, TimedOut: r.timedOut, LacksDatabase: len(r.Unserved()) > 0,
		AwaitsDisks: p.AwaitsDisks, LeaderServes: p.LeaderServes,
	}
}

// Announce implements resp.Observer by telling the other nodes whether this node is serving clients.
func (r replica) Announce(state resp.ServingState) {
	if r.node != nil && r.node.Serving().Announce(cluster.ServingState(state)) {
		r.Core.unsent = true
	}
}

// GiveUp implements resp.Observer by failing all of this node's pending proposals to the data group, as if they had
// timed out.
func (r replica) GiveUp() {
	if r.node != nil {
		r.node.Serving().GiveUp()
	}
}

// LeadsAndIsLevel implements resp.Leadership by reporting whether this node believes that it is the leader and has
// applied all committed entries.
func (r replica) LeadsAndIsLevel() bool { return r.node != nil && r.node.Serving().LeadsAndIsLevel() }

// RoundTrip implements resp.Leadership. It returns how long recent ReadIndex rounds have taken, or 0 if the node is
// not open yet.
func (r replica) RoundTrip() time.Duration {
	if r.node == nil {
		return 0
	}
	return r.node.Serving().RoundTrip()
}

// IsCutOff implements resp.Replica by reporting whether the server's readiness check fails. The duration is ignored.
func (r replica) IsCutOff(time.Duration) bool { return r.server.Ready() != nil }

// Readiness returns nil if the node can serve clients, or else the reason why they should use another node. The result
// determines the answer of /readyz, and agrees with the reply to PING.
func (c *Core) Readiness() error {
	if c.node == nil {
		return errors.New("the node is reading its log")
	}
	if c.node.Joining() {
		return errors.New("the node has not joined its cluster yet")
	}
	return c.server.Ready()
}
