package cluster

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine/binread"
)

// The members remember how far each other's logs and terms were, and say so when one comes back. If its disk was put
// back from a copy, it can't know by itself what it has acknowledged and whom it has voted for. Then the rules of
// log_loss.go hold for it, and it votes in no term of its former life.
//
//	fReach = group 4 | whose 8 | term 8 | term of the last entry 8 | index of the last entry 8
//
// whose is 0 for the sender. Else it is the receiver's, in the life with this incarnation, or in one before.
type highWaterMark struct {
	term uint64  // the last one on its disk
	end  wal.End // the same of its log
}

// highWaterMarks is what is known of a peer, by group.
type highWaterMarks struct {
	now    map[uint32]highWaterMark // as it has said since it last started
	before map[uint32]highWaterMark // the furthest that it ever was before
}

// formerLife is no incarnation, as those are odd.
const formerLife = 2

func (r highWaterMark) max(o highWaterMark) highWaterMark {
	if r.term = max(r.term, o.term); r.end.Less(o.end) {
		r.end = o.end
	}
	return r
}

// restarted notes that the peer is another process now.
func (r *highWaterMarks) restarted() {
	if r.before == nil {
		r.before = map[uint32]highWaterMark{}
	}
	for id, now := range r.now {
		r.before[id] = r.before[id].max(now)
	}
	r.now = map[uint32]highWaterMark{}
}

func (g *group) reach() highWaterMark {
	term, _ := g.st.Term(g.durable) // 0 if it was compacted meanwhile
	return highWaterMark{g.savedTerm, wal.End{Term: term, Index: g.durable}}
}

// sendReach tells a peer how far this node is.
func (ls *lossDetector) sendReach(p *peer) {
	for _, g := range ls.groups.all {
		g.putReach(p, 0, g.reach())
	}
}

// remind tells a peer how far it was.
func (ls *lossDetector) remind(p *peer) {
	for _, g := range ls.groups.all {
		g.putReach(p, p.incarnation, p.highWaterMarks.now[g.id])
		g.putReach(p, formerLife, p.highWaterMarks.before[g.id])
	}
}

func (g *group) putReach(p *peer, whose uint64, r highWaterMark) {
	if r == (highWaterMark{}) {
		return
	}
	b := binary.LittleEndian.AppendUint32(nil, g.id)
	for _, v := range []uint64{whose, r.term, r.end.Term, r.end.Index} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	p.link.put(fReach, b)
}

func (g *group) receivedReach(p *peer, f binread.Reader) error {
	whose, r := f.Uint64(), highWaterMark{f.Uint64(), wal.End{Term: f.Uint64(), Index: f.Uint64()}}
	switch {
	case f.Failed:
		return fmt.Errorf("%w: log position", errFrame)
	case whose == 0 && p.highWaterMarks.now != nil:
		p.highWaterMarks.now[g.id] = p.highWaterMarks.now[g.id].max(r)
	case whose != 0 && whose != g.n.proc.incarnation:
		g.wasAt(p.number, r)
	}
	return nil
}

// wasAt compares how far this node was when it started with how far it had been in a former life, as a peer says.
func (g *group) wasAt(peer uint64, r highWaterMark) {
	if g.began.end.Less(r.end) {
		g.outgrown = g.isSoleVoter() && !slices.Contains(g.members(), peer)
		if lost := (wal.End{Term: r.end.Term, Index: math.MaxUint64}); g.end().Less(lost) && g.n.Lost[g.id].Less(lost) {
			g.n.cfg.Log.Warn("the data directory is older than this node's previous run; the node will not vote "+
				"until it has caught up", "group", groupName(g.id), "last", g.lastWritten(), "was", r.end.Index)
			g.n.lossDetector.note(g.id, lost)
			g.n.writer.afterWrite(g.n.store.keepIdentity)
			g.n.readiness.sendNews()
		}
	}
	if g.began.term < r.term && (g.term < r.term || g.term == r.term && g.lead == raft.None) ||
		g.outgrown && g.isLeader() {
		defer g.guard("forget a vote")
		// Step cannot fail, because the message is valid.
		_ = g.rn.Step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &g.n.Number, To: &g.n.Number,
			Term: new(max(r.term, g.term) + 1)})
		g.refresh()
	}
}

// mayLeadAlone reports whether the only voter may lead without asking anyone. Its disk may be a copy from before others
// joined, and then they have the votes. So it first asks those that it is configured with.
func (g *group) mayLeadAlone() bool {
	n := g.n
	if g.outgrown || n.cfg.Ask == nil || !slices.ContainsFunc(n.cfg.Join,
		func(a string) bool { return a != n.cfg.Announce.Client() }) {
		return !g.outgrown
	}
	return n.discovery.wait > 0 && !slices.ContainsFunc(n.discovery.seen, func(at probeResult) bool {
		return at.err == nil && at.info.State == hasData && at.info.ClusterID == n.ClusterID &&
			!n.groups.hasAdmitted(at.info)
	})
}

// hasAdmitted reports whether this node knows a member, or is that itself. If the last process ended right after an
// admission, that is in the log, and only a leader finds out that it is committed.
func (rs *replicas) hasAdmitted(o NodeInfo) bool {
	g, knows := rs.byID(0), o.NodeID == rs.id.NodeID || rs.id.Peers[o.Number] != (Addr{})
	knows = knows || slices.Contains(rs.meta.RemovedIDs, o.NodeID) // a node may not have heard of its removal
	if knows || g.applied >= g.lastWritten() {
		return knows
	}
	ents, err := g.st.Entries(g.applied+1, g.lastWritten()+1, turnBytesMax)
	return err == nil && slices.ContainsFunc(ents, func(e *pb.Entry) bool {
		if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
			return false
		}
		_, data, err := decodeEntry(e.GetData())
		op, unknown := decodeMetaOp(data)
		return err == nil && unknown == nil && op.Kind == "admit" && op.NodeID == o.NodeID
	})
}
