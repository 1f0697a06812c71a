package cluster

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/laurocaetano/foxtail/cluster/internal/voters"
)

// votersView returns what this node has observed of the group and of all members, for the decisions of package voters.
// It allocates, so call it once for a tick or a status, and never for a client's request.
func (g *group) votersView() *voters.View {
	n := g.n
	members := make([]voters.Member, 0, 1+len(n.peers.sortedNumbers))
	members = append(members, g.observeSelf())
	for _, number := range n.peers.sortedNumbers {
		members = append(members, g.observePeer(n.peers.byNumber[number]))
	}

	if g.isLeader() {
		// RawNode.Status would copy the configuration and each member's window of messages in flight.
		g.rawNode.WithProgress(func(number uint64, _ raft.ProgressType, pr tracker.Progress) {
			if i, isPeer := slices.BinarySearch(n.peers.sortedNumbers, number); isPeer {
				members[1+i].IsCaughtUp = g.isFollowerCaughtUp(number, pr)
			}
		})
	}

	return &voters.View{
		Self: n.Number, Group: g.id, Meta: n.meta, Members: members, LendAfter: n.cfg.VoteTimeout(),
		Voters: g.conf.GetVoters(), Outgoing: g.conf.GetVotersOutgoing(), Learners: g.conf.GetLearners(),
		All: g.members(),
	}
}

// observeSelf returns this node's own entry for a view.
func (g *group) observeSelf() voters.Member {
	n := g.n
	return voters.Member{
		Number: n.Number, Durability: n.cfg.durability(),
		IsUp: true, IsConnected: true, IsCaughtUp: true, SharesEpoch: true,
		HasFullDisk:   n.writer.noSpace,
		HasFaultyDisk: n.writer.isStalled(),
		IsStopping:    n.readiness.isPreparingStop,
		HandsOverVote: n.readiness.isHandingOverVote(n.Number),
		MayStop:       n.stopPermission.isPermitted(n.Number),
	}
}

// observePeer returns a peer's entry for a view, without the progress of its log. Every node keeps the time of a peer's
// last message, so an election does not reset the silence.
func (g *group) observePeer(p *peer) voters.Member {
	n := g.n
	return voters.Member{
		Number: p.number, Durability: p.news.durability,
		Silence:         time.Duration(n.proc.ticks-p.presence.heardTick) * n.leadership.tickLength(),
		IsUp:            p.isUp(),
		IsConnected:     n.leadership.isConnected(n.Number, p.number),
		SharesEpoch:     n.epochs.sharesEpochWith(p, g.id),
		HasFullDisk:     p.disk.noSpace,
		HasFaultyDisk:   p.disk.flags != 0,
		IsStopping:      p.news.phase >= phaseStopping,
		HandsOverVote:   n.readiness.isHandingOverVote(p.number),
		MayStop:         n.stopPermission.isPermitted(p.number),
		NeverVotesAgain: n.peers.neverVotesAgain(p.number),
	}
}

// durability returns how safely this node stores its log.
func (c *Config) durability() voters.Durability {
	switch {
	case c.InMemory:
		return voters.DurabilityMemory
	case c.Sync == No:
		return voters.DurabilityUnsynced
	case c.Sync == EverySec:
		return voters.DurabilityEverySec
	}
	return voters.DurabilityAlways
}

// loans pairs each absent member with its stand-in, for the status. A status is frequent, so it builds no view unless
// some desired voter lacks its vote.
func (g *group) loans() []voters.Loan {
	isLearner := func(number uint64) bool { return slices.Contains(g.conf.GetLearners(), number) }
	if !slices.ContainsFunc(g.n.meta.WantedVoters(g.id), isLearner) {
		return nil
	}
	return g.votersView().Loans()
}
