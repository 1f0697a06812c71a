package cluster

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
)

// outbox queues the groups' outgoing messages on the peer connections, either at once or after a short delay
// (delayedMessages).
type outbox struct {
	sentMessages  uint64
	nextDelayedAt time.Duration // when the next delayed message is due; 0: no message is delayed

	proc   *process
	groups *replicas
	peers  *peers
}

// flush sends the delayed messages that are due, writes the queued frames of all outgoing connections to their sockets,
// and recomputes when the next delayed message is due.
func (o *outbox) flush() {
	o.nextDelayedAt = 0
	for _, number := range o.peers.sortedNumbers {
		if p := o.peers.byNumber[number]; p.link != nil {
			o.sendDelayedIfDue(p)
			p.link.flush()
		}
	}
}

// sendRaft sends a Raft message to a peer, now or after a short delay. If the connection is down or backlogged, the
// message is dropped, and a dropped append is usually reported to raft as an unreachable peer.
func (o *outbox) sendRaft(g *group, m *pb.Message) {
	p := o.peers.byNumber[m.GetTo()]
	isDown := p == nil || !p.isUp()
	isAppend := m.GetType() == pb.MsgApp

	switch {
	case m.GetType() == pb.MsgSnap:
		g.snapshotSender.begin(p, m)
	case isDown || p.link.unsentBytes > unsentBytesMax:
		// While a big message is being sent, raft must not send it again. The
		// follower will notice that this message is missing, and say so.
		if isAppend && (isDown || p.link.bigMessageCount == 0) {
			g.reportUnreachable(m.GetTo())
		}
	case isAppend && p.link.unsentBytes > probeUnsentMax &&
		(p.link.repeatsLastAppend(g.id, m) || g.isProbing(m.GetTo())):
		// A probe is being sent already. Each reply to a heartbeat makes raft send
		// another, which would fill a slow link with copies of the same entries.
	case o.delay(g, p, m):
		// delay has kept the message, which is sent later.
	default:
		o.putRaft(g, p, m)
	}
}

// putRaft queues m on the connection to p without a delay. An encoding error stops the node.
func (o *outbox) putRaft(g *group, p *peer, m *pb.Message) {
	o.sentMessages++
	if err := p.link.putRaft(g.id, m); err != nil {
		o.proc.fail(fmt.Errorf("group %d: encode %v: %w", g.id, m.GetType(), err))
	}
}

// isProbing reports whether raft is still looking for the end of the peer's log.
func (g *group) isProbing(number uint64) (yes bool) {
	g.rawNode.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		yes = yes || id == number && pr.State == tracker.StateProbe
	})
	return yes
}

// reportUnreachable tells raft that a message to a follower may have been lost, so that raft probes the follower before
// it sends further entries. It does nothing unless this node leads.
func (g *group) reportUnreachable(number uint64) {
	if g.isLeader() {
		g.rawNode.ReportUnreachable(number)
	}
}

// sendForward sends a proposal to the group's leader. It returns false if the connection is down or backlogged.
func (o *outbox) sendForward(g *group, p *Proposal) bool {
	to := o.peers.byNumber[g.lead]
	if to == nil || !to.isUp() || to.link.unsentBytes > unsentBytesMax {
		return false
	}

	if p.fragment.totalBytes != 0 { // a fragment's data never changes, so it is sent without a copy
		to.link.putBig(newBigMessage(fForwardFragment,
			p.fragment.append(appendProposalID(nil, g.id, g.term, o.proc.incarnation, p.seq)), p.Data))
		return true
	}
	if p.Buffer != nil { // data in its own buffer never changes either
		to.link.putBig(newBigMessage(fForward, appendProposalID(nil, g.id, g.term, o.proc.incarnation, p.seq), p.Data))
		return true
	}

	kind := fForward
	if p.fragment.setsTime {
		kind = fForwardTime
	} else if p.Unblocks && g.n.Level() >= unblockingLevel {
		kind = fForwardUnblocking
	}
	// The proposal ID takes 28 bytes: group 4 | term 8 | incarnation 8 | sequence number 8.
	err := to.link.putBulk(kind, 28+len(p.Data), func(b []byte) ([]byte, error) {
		b = appendProposalID(b, g.id, g.term, o.proc.incarnation, p.seq)
		return append(b, p.Data...), nil
	})
	return err == nil
}

// sendRefusal tells the node that forwarded the proposal f that the proposal was not applied and never will be.
func (o *outbox) sendRefusal(g *group, f forwarded, reason byte) {
	if to := o.peers.byNumber[f.from]; to != nil && to.isUp() {
		to.link.putUrgent(fRefuse, appendProposalID(nil, g.id, g.term, f.incarnation, f.seq), []byte{reason})
	}
}

// announceExchanges tells the connected peers that this node serves reads or forwards writes, so that the peers can
// move long fsyncs off their event loops (syncChooser).
func (o *outbox) announceExchanges() {
	for _, number := range o.peers.sortedNumbers {
		if p := o.peers.byNumber[number]; p.isUp() {
			// The payload is only the 4-byte group ID 0.
			p.link.putUrgent(fExchanges, make([]byte, 4))
		}
	}
}

func appendProposalID(b []byte, group uint32, term, incarnation, seq uint64) []byte {
	b = binary.LittleEndian.AppendUint32(b, group)
	b = binary.LittleEndian.AppendUint64(b, term)
	b = binary.LittleEndian.AppendUint64(b, incarnation)
	return binary.LittleEndian.AppendUint64(b, seq)
}

// These constants limit how a node delays and merges Raft messages that no client is waiting for.
//
// A write is committed when a majority has it, and a read is confirmed when a majority has replied, so a leader needs
// only its fastest followers at once. It delays small messages to the other followers. Those followers then read, sync
// and reply once for several messages, which saves up to a third of the time if nodes share a disk or processors. A
// message that carries only a new commit index may be delayed for any follower, because the next append carries the
// index too.
//
// The delay adds no client latency, except briefly after a needed follower has stopped, when the leader depends on a
// follower whose messages it delays. Messages are sent at once to a node whose clients write, read or listen (blocked
// calls, subscriptions, tracking).
//
// If each request completes before the next one begins, no client waits for the earlier messages. The delay then
// restarts with each request, up to a total of delayChainMax.
//
// A follower delays its reply to an append that has only a new commit index: the leader learns nothing from that reply.
//
// Large messages are not delayed, because that makes in-memory SET 8 % slower with pipelines of 16.
const (
	delayMax          = 4 * time.Millisecond
	delayChainMax     = 20 * time.Millisecond
	delayedBytesMax   = 128 << 10 // the limit on delayed bytes per connection
	delayableBytesMax = 16 << 10  // larger messages go to all followers at once, so that the faster reply counts
)

// delayedMessages are the Raft messages held back on a link: for each group, at most one of each type.
type delayedMessages struct {
	firstDelayedAt time.Duration // when the oldest message was delayed; 0: no message is delayed
	due            time.Duration
	bytes          int64
	messages       []groupMessage
}

// ack is a follower's acknowledgement of the entries up to an index.
type ack struct{ term, index uint64 }

type groupMessage struct {
	g *group
	m *pb.Message
}

// delay holds back the message m to peer p, and returns true, if no client is waiting for m. Otherwise it queues all
// messages that were held back for p on the connection and returns false, and the caller must send m after them.
func (o *outbox) delay(g *group, p *peer, m *pb.Message) bool {
	d := &p.link.delayed
	size := entriesBytes(m.GetEntries())
	mayDelay := g.mayDelay(p, m, size)
	// A chain is a series of delayed messages, each of which postpones the sending, up to delayChainMax in total.
	isChainable := size > 0 || m.GetType() == pb.MsgHeartbeat
	continuesChain := mayDelay && isChainable && !slices.ContainsFunc(d.messages, groupMessage.isAwaited)

	// At most one message of each type is held back per group. An earlier one is merged into m, or else sent now.
	same := func(e groupMessage) bool { return e.g == g && e.m.GetType() == m.GetType() }
	if i := slices.IndexFunc(d.messages, same); i >= 0 && raftwire.Join(d.messages[i].m, m) {
		d.messages = slices.Delete(d.messages, i, i+1)
	} else if i >= 0 {
		o.sendDelayed(p)
	}

	if !mayDelay || d.bytes+size > delayedBytesMax {
		o.sendDelayed(p)
		return false
	}

	if d.firstDelayedAt == 0 {
		// The time 0 would mean that no message is delayed.
		d.firstDelayedAt = max(o.proc.now.Mono, 1)
		d.due = o.proc.now.Mono + delayMax
	} else if continuesChain {
		d.due = min(o.proc.now.Mono+delayMax, d.firstDelayedAt+delayChainMax)
	}
	d.bytes += size
	d.messages = append(d.messages, groupMessage{g, m})
	return true
}

// isAwaited reports whether an earlier client request may still be waiting for the reply to this delayed message. It
// is called when the message of a new request is about to be delayed.
func (e groupMessage) isAwaited() bool {
	if e.m.GetType() == pb.MsgHeartbeat {
		return e.g.reads.roundsInFlight != 1 // a single read round in flight belongs to the new request
	}
	// An append is awaited until its last entry is committed.
	return e.m.GetIndex()+uint64(len(e.m.GetEntries())) > e.g.commit
}

// mayDelay reports whether the Raft message m to peer p may be held back briefly, because no client waits for it. size
// is the size of the entries in m. Nothing is delayed while the peer's clients wait, or the membership changes.
func (g *group) mayDelay(p *peer, m *pb.Message, size int64) bool {
	if g.n.proc.ticks < p.delay.clientsWaitingUntil || g.reconciler.changePendingUntil != 0 ||
		len(g.conf.GetVotersOutgoing()) > 0 {
		// A node that is being removed may get no later message.
		return false
	}
	// An append without entries, and an acknowledgement that repeats the previous one, may wait anyway. Small appends
	// and the heartbeats that confirm reads may wait only if the quorum does not need the peer (delayable).
	switch m.GetType() {
	case pb.MsgApp:
		return size == 0 || p.delay.delayable && size < delayableBytesMax
	case pb.MsgHeartbeat:
		return p.delay.delayable && len(m.GetContext()) > 0
	case pb.MsgAppResp:
		return !m.GetReject() && p.link.lastAcks[g.id] == ack{m.GetTerm(), m.GetIndex()}
	}
	return false
}

// sendDelayed queues all messages that were held back for p on its connection, if there are any.
func (o *outbox) sendDelayed(p *peer) {
	if !p.isUp() || p.link.delayed.firstDelayedAt == 0 {
		return
	}
	d := &p.link.delayed
	d.firstDelayedAt, d.bytes = 0, 0
	for _, e := range d.messages {
		o.putRaft(e.g, p, e.m)
	}
	clear(d.messages)
	d.messages = d.messages[:0]
}

// sendDelayedIfDue sends the delayed messages to p if their delay has expired. Otherwise it makes sure that
// o.nextDelayedAt, the next wake-up time, is no later than their due time.
func (o *outbox) sendDelayedIfDue(p *peer) {
	switch due := p.link.delayed.due; {
	case p.link.delayed.firstDelayedAt == 0:
		// No message is delayed.
	case due <= o.proc.now.Mono:
		o.sendDelayed(p)
	case o.nextDelayedAt == 0 || due < o.nextDelayedAt:
		o.nextDelayedAt = due
	}
}

// peerDelay holds the facts that decide whether messages to a peer may be delayed.
type peerDelay struct {
	clientsWaitingUntil uint64 // the tick until which the peer's clients are likely to wait for commits
	delayable           bool   // no quorum of this leader needs the peer, so small messages may be delayed
}

// noteClientsWaiting suspends the delaying of messages to this peer, because its clients wait for log entries.
func (d *peerDelay) noteClientsWaiting(tick uint64) {
	d.clientsWaitingUntil = tick + clientsWaitingTicks
}

func (d *peerDelay) setNeededForQuorum(isNeeded bool) { d.delayable = !isNeeded }

// noteClientsWaiting records that clients of peer p are waiting for entries, or were a moment ago. Messages to p are
// then not delayed for clientsWaitingTicks.
func (o *outbox) noteClientsWaiting(p *peer) {
	p.delay.noteClientsWaiting(o.proc.ticks)
	o.sendDelayed(p)
}

// chooseDelayable marks the followers whose messages may be delayed, because no group that this node leads needs them
// for a quorum. It runs once per tick.
func (o *outbox) chooseDelayable() {
	needed := map[*peer]bool{}
	for _, g := range o.groups.all {
		if g.isLeader() {
			g.chooseQuorum(needed)
		}
	}
	for _, number := range o.peers.sortedNumbers {
		p := o.peers.byNumber[number]
		p.delay.setNeededForQuorum(needed[p])
	}
}

// chooseQuorum adds to needed the followers whose messages the leader must not delay. It picks just enough voters for
// a majority. In order of importance, it prefers voters that have replied recently, that have all committed entries,
// that have waiting clients and so get messages at once anyway, and that were chosen before. It also adds every
// follower that raft is still probing or sending a snapshot.
func (g *group) chooseQuorum(needed map[*peer]bool) {
	type voter struct {
		p    *peer
		rank int
	}
	var voters []voter
	g.rawNode.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		p := g.n.peers.byNumber[id]
		switch {
		case p == nil:
		case pr.State != tracker.StateReplicate:
			needed[p] = true
		case !pr.IsLearner:
			v := voter{p: p}
			hasReplied := g.n.proc.ticks-p.presence.heardTick <= uint64(g.n.cfg.HeartbeatTicks)+1
			clientsWait := g.n.proc.ticks < p.delay.clientsWaitingUntil
			// Each merit is one bit of the rank, so a merit outweighs all later merits together.
			merits := []bool{hasReplied, pr.Match >= g.commit, clientsWait, !p.delay.delayable}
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
	// The leader's own vote completes the majority.
	for _, v := range voters[:min(len(voters), len(g.conf.GetVoters())/2)] {
		needed[v.p] = true
	}
}
