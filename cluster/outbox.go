package cluster

import (
	"encoding/binary"
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// outbox queues the groups' outgoing messages on the peer connections, either at once or after a short delay
// (delayed_messages.go).
type outbox struct {
	sent      uint64        // the number of Raft messages sent to peers
	releaseAt time.Duration // when the next delayed message is due; 0: no message is delayed

	proc   *process
	groups *replicas
	peers  *peers
}

func (o *outbox) flush() {
	o.releaseAt = 0
	for _, number := range o.peers.order {
		if p := o.peers.byNumber[number]; p.link != nil {
			o.releaseDue(p)
			p.link.flush()
		}
	}
}

// sendRaft sends a Raft message to a peer, now or after a short delay. If the connection is down or backlogged, the
// message is dropped, and a dropped append is usually reported to raft as an unreachable peer.
func (o *outbox) sendRaft(g *group, m *pb.Message) {
	p := o.peers.byNumber[m.GetTo()]
	switch {
	case m.GetType() == pb.MsgSnap:
		g.sender.begin(p, m)
	case p == nil || !p.up() || p.link.unsent > unsentBytesMax:
		// While a big message is being sent, raft must not send it again. The
		// follower will notice that this message is missing, and say so.
		if m.GetType() == pb.MsgApp && (p == nil || !p.up() || p.link.bigs == 0) {
			g.unreachable(m.GetTo())
		}
	case m.GetType() == pb.MsgApp && p.link.unsent > probeUnsentMax &&
		(p.link.repeats(g.id, m) || g.probing(m.GetTo())):
		// A probe is being sent already. Each reply to a heartbeat makes raft send
		// another, which would fill a slow link with copies of the same entries.
	case o.delay(g, p, m):
	default:
		o.putRaft(g, p, m)
	}
}

func (o *outbox) putRaft(g *group, p *peer, m *pb.Message) {
	o.sent++
	if err := p.link.putRaft(g.id, m); err != nil {
		o.proc.fail(fmt.Errorf("group %d: encode %v: %w", g.id, m.GetType(), err))
	}
}

// probing reports whether raft is still looking for the end of the peer's log.
func (g *group) probing(number uint64) (yes bool) {
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		yes = yes || id == number && pr.State == tracker.StateProbe
	})
	return yes
}

func (g *group) unreachable(number uint64) {
	if g.isLeader() {
		g.rn.ReportUnreachable(number)
	}
}

// sendForward sends a proposal to the group's leader. It returns false if it can't.
func (o *outbox) sendForward(g *group, p *Proposal) bool {
	to := o.peers.byNumber[g.lead]
	if to == nil || !to.up() || to.link.unsent > unsentBytesMax {
		return false
	}
	if p.fragment.total != 0 { // a fragment's data never changes, so it is sent without a copy
		to.link.putBig(newBigMessage(fForwardFragment,
			p.fragment.append(appendProposalID(nil, g.id, g.term, o.proc.incarnation, p.seq)), p.Data))
		return true
	}
	if p.Buffer != nil { // data in its own buffer never changes either
		to.link.putBig(newBigMessage(fForward, appendProposalID(nil, g.id, g.term, o.proc.incarnation, p.seq), p.Data))
		return true
	}
	t := fForward
	if p.fragment.setsTime {
		t = fForwardTime
	} else if p.Unblocks && g.n.Level() >= unblockingLevel {
		t = fForwardUnblocking
	}
	err := to.link.putBulk(t, 28+len(p.Data), func(b []byte) ([]byte, error) {
		b = appendProposalID(b, g.id, g.term, o.proc.incarnation, p.seq)
		return append(b, p.Data...), nil
	})
	return err == nil
}

// sendRefusal tells the node that forwarded the proposal f that the proposal was not applied and never will be.
func (o *outbox) sendRefusal(g *group, f forwarded, why byte) {
	if to := o.peers.byNumber[f.from]; to != nil && to.up() {
		to.link.put(fRefuse, appendProposalID(nil, g.id, g.term, f.incarnation, f.seq), []byte{why})
	}
}

// announceReaders tells the connected peers that this node's clients are reading, so that the peers can move long
// fsyncs off their event loops (syncChooser). Older versions ignore the message.
func (o *outbox) announceReaders() {
	for _, number := range o.peers.order {
		if p := o.peers.byNumber[number]; p.up() {
			p.link.put(fReaders, make([]byte, 4))
		}
	}
}

func appendProposalID(b []byte, group uint32, term, incarnation, seq uint64) []byte {
	b = binary.LittleEndian.AppendUint32(b, group)
	b = binary.LittleEndian.AppendUint64(b, term)
	b = binary.LittleEndian.AppendUint64(b, incarnation)
	return binary.LittleEndian.AppendUint64(b, seq)
}
