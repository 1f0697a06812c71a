package cluster

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A write is committed when a majority has it, and a read is confirmed when a
// majority has replied, so a leader needs only its quickest followers at once.
// Small messages to the others wait for more: these followers then read, sync and
// reply once for several turns, which saves up to a third of the time where nodes
// share a disk or processors. A message that has only a new commit index may
// wait for any follower: the next append has it, too.
//
// No client waits for longer because of it, unless a needed follower has just
// stopped. For a moment, the leader then needs one whose messages it delays. Messages to a node
// whose clients write, read or listen (blocked calls, subscriptions, tracking) go
// at once.
//
// In a chain of single requests, each is complete before the next begins. The delay then starts again with each
// request, up to delayChainMax, because no client waits for the earlier messages.
//
// A follower delays its reply to an append that has only a new commit index: the leader learns nothing from that reply.
//
// Large messages are not delayed, because that makes in-memory SET 8 % slower with pipelines of 16.
const (
	delayMax          = 4 * time.Millisecond
	delayChainMax     = 20 * time.Millisecond
	delayedBytesMax   = 128 << 10 // of one link
	delayableBytesMax = 16 << 10  // a larger message is sent at once, as the first of two replies comes sooner
)

// delayedMessages are the Raft messages held back on a link: for each group, at most one of each type.
type delayedMessages struct {
	since    time.Duration // 0: none waits
	due      time.Duration
	bytes    int64
	messages []groupMessage
}

// ack is a follower's acknowledgement of the entries up to an index.
type ack struct{ term, index uint64 }

type groupMessage struct {
	g *group
	m *pb.Message
}

// delay keeps m for later, and returns true, if no client waits for what it brings to
// p. Otherwise it puts the messages that were kept for p on the link, and the caller
// must send m after them.
func (o *outbox) delay(g *group, p *peer, m *pb.Message) bool {
	d := &p.link.delayed
	size := entriesBytes(m.GetEntries())
	may := g.mayDelay(p, m, size)
	continuesChain := may && (size > 0 || m.GetType() == pb.MsgHeartbeat) &&
		!slices.ContainsFunc(d.messages, groupMessage.isAwaited)
	same := func(e groupMessage) bool { return e.g == g && e.m.GetType() == m.GetType() }
	if i := slices.IndexFunc(d.messages, same); i >= 0 && join(d.messages[i].m, m) {
		d.messages = slices.Delete(d.messages, i, i+1)
	} else if i >= 0 {
		o.release(p)
	}
	if !may || d.bytes+size > delayedBytesMax {
		o.release(p)
		return false
	}
	if d.since == 0 {
		d.since, d.due = max(o.proc.now.Mono, 1), o.proc.now.Mono+delayMax
	} else if continuesChain {
		d.due = min(o.proc.now.Mono+delayMax, d.since+delayChainMax)
	}
	d.bytes += size
	d.messages = append(d.messages, groupMessage{g, m})
	return true
}

// isAwaited reports whether a client may still need the reply to a delayed message, when a new request begins.
func (e groupMessage) isAwaited() bool {
	if e.m.GetType() == pb.MsgHeartbeat {
		return e.g.inFlight != 1 // else the only read round is the new one
	}
	return e.m.GetIndex()+uint64(len(e.m.GetEntries())) > e.g.commit
}

func (g *group) mayDelay(p *peer, m *pb.Message, size int64) bool {
	if g.n.proc.ticks < p.clientsWaitingUntil || g.confWait != 0 || len(g.conf.GetVotersOutgoing()) > 0 {
		// A node that is being removed may get no later message.
		return false
	}
	switch m.GetType() {
	case pb.MsgApp:
		return size == 0 || p.delayable && size < delayableBytesMax
	case pb.MsgHeartbeat:
		return p.delayable && len(m.GetContext()) > 0
	case pb.MsgAppResp:
		return !m.GetReject() && p.link.acks[g.id] == ack{m.GetTerm(), m.GetIndex()}
	}
	return false
}

// join adds the content of old to m, and reports whether it could.
func join(old, m *pb.Message) bool {
	if m.GetType() == pb.MsgHeartbeat {
		return len(m.GetContext()) > 0 // a reply to it confirms all reads before
	}
	if m.GetType() == pb.MsgAppResp {
		return !m.GetReject() && m.GetTerm() == old.GetTerm() && m.GetIndex() >= old.GetIndex()
	}
	if old.GetTerm() != m.GetTerm() || old.GetIndex()+uint64(len(old.GetEntries())) != m.GetIndex() {
		return false
	}
	m.Index, m.LogTerm, m.Entries = old.Index, old.LogTerm, slices.Concat(old.GetEntries(), m.GetEntries())
	return true
}

// release puts the delayed messages on the link to p.
func (o *outbox) release(p *peer) {
	if !p.up() || p.link.delayed.since == 0 {
		return
	}
	d := &p.link.delayed
	d.since, d.bytes = 0, 0
	for _, e := range d.messages {
		o.putRaft(e.g, p, e.m)
	}
	clear(d.messages)
	d.messages = d.messages[:0]
}

// releaseDue releases the messages to p that are due, or notes in releaseAt when they will be.
func (o *outbox) releaseDue(p *peer) {
	switch due := p.link.delayed.due; {
	case p.link.delayed.since == 0:
	case due <= o.proc.now.Mono:
		o.release(p)
	case o.releaseAt == 0 || due < o.releaseAt:
		o.releaseAt = due
	}
}

// clientsWait notes that clients of p wait for entries, or did a moment ago.
func (o *outbox) clientsWait(p *peer) {
	p.clientsWaitingUntil = o.proc.ticks + clientsWaitingTicks
	o.release(p)
}

// chooseDelayable chooses, once per tick, the followers that no majority needs.
func (o *outbox) chooseDelayable() {
	needed := map[*peer]bool{}
	for _, g := range o.groups.all {
		if g.isLeader() {
			g.chooseQuorum(needed)
		}
	}
	for _, number := range o.peers.order {
		p := o.peers.byNumber[number]
		p.delayable = !needed[p]
	}
}

// chooseQuorum adds as many followers as a majority needs: those that reply, and
// quickly, then those that have all at once anyway, then those it had before. To a
// follower whose log raft does not know yet, nothing is delayed either.
func (g *group) chooseQuorum(needed map[*peer]bool) {
	type voter struct {
		p    *peer
		rank int
	}
	var voters []voter
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		p := g.n.peers.byNumber[id]
		switch {
		case p == nil:
		case pr.State != tracker.StateReplicate:
			needed[p] = true
		case !pr.IsLearner:
			v := voter{p: p}
			replies := g.n.proc.ticks-p.heardTick <= uint64(g.n.cfg.HeartbeatTicks)+1
			merits := []bool{replies, pr.Match >= g.commit, g.n.proc.ticks < p.clientsWaitingUntil, !p.delayable}
			for _, good := range merits {
				v.rank *= 2
				if good {
					v.rank++
				}
			}
			voters = append(voters, v)
		}
	})
	slices.SortStableFunc(voters, func(a, b voter) int { return cmp.Compare(b.rank, a.rank) })
	for _, v := range voters[:min(len(voters), len(g.conf.GetVoters())/2)] {
		needed[v.p] = true
	}
}
