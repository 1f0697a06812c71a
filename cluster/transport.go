package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const (
	redialMin = 20 * time.Millisecond
	redialMax = 500 * time.Millisecond

	probeUnsentMax = 64 << 10 // unsent bytes above which a probe is not repeated

	clientsWaitingTicks = 20
)

// peer is another member, with the link that this node dialled to it. Accepted links have
// it as their peer, too.
type peer struct {
	number  uint64
	addr    Addr
	said    Addr  // where it was when it last dialled this node
	link    *Link // nil: none, or being dialled
	dialing bool
	wait    time.Duration // before the next attempt
	nextAt  time.Duration
	closed  bool
	failure error   // of the last attempt to reach it
	trouble trouble // it can't be reached

	heardTick           uint64 // when its last message arrived
	clientsWaitingUntil uint64 // tick until which its clients are likely to wait for commits
	delayable           bool   // the groups led here have a quorum without it: small messages to it may wait
	incarnation         uint64 // of its process, as last authenticated
	phase               phase  // as it says
	leads               bool   // its data group, as it says
	opening             bool   // its port is open, but it takes no links yet
	unsure              bool   // it was not there, and this node looks again, as it is about to end (PrepareStop)

	clock             peerClock
	ends              []wal.End          // of its log, by group, when its last link began
	lost              map[uint32]wal.End // what its log lacked then (lost.go)
	reaches           reaches            // of its logs and terms (reach.go)
	deniedAt          uint64             // tick at which it last said that it does not know this node
	gaps              map[uint32]uint64  // and what all may lack (gap.go)
	syncMean          time.Duration      // of its log, as it reports
	noSpace           bool               // its disk is full, as it reports
	epochs            map[uint32]epoch   // of its groups, when its last link began (epoch.go)
	castFrom, castSeq uint64             // of its last broadcast: incarnation and number
	castMissed        bool               // it has not got all of this node's broadcasts
	isUnsigned        bool               // it had version 0.1 when it last dialled
}

// up reports whether messages can be sent to p.
func (p *peer) up() bool { return p.link != nil && p.link.state == linkUp }

func (p *peer) close() {
	p.closed = true
	if p.link != nil {
		p.link.close(nil)
	}
}

// setPeers makes the members in group 0 this node's peers, and keeps those that some
// group's configuration still contains. Before group 0 is known, it uses the addresses in
// the node's identity.
func (n *Node) setPeers() {
	want := map[uint64]Addr{}
	for _, r := range n.meta.Nodes {
		want[r.Number] = r.Addr
	}
	newKeys := n.setKeys()
	if len(want) == 0 {
		want = maps.Clone(n.Peers)
	} else if newKeys || !maps.Equal(want, n.Peers) {
		n.Peers = maps.Clone(want)
		if err := n.saveIdentity(); errors.Is(err, wal.ErrNoSpace) {
			n.Peers = nil // so that the next tick tries again
		} else if err != nil {
			n.fail(err)
		}
	}
	for number, p := range n.peers {
		if _, ok := want[number]; !ok && (n.named(number) || n.ahead(p)) {
			want[number] = p.addr
		}
	}
	delete(want, n.Number)
	for _, number := range slices.Sorted(maps.Keys(n.peers)) {
		if _, ok := want[number]; !ok {
			p := n.peers[number]
			p.close()
			delete(n.peers, number)
			n.closeInbound(p)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(want)) {
		a := want[number]
		switch p := n.peers[number]; {
		case p == nil:
			n.peers[number] = &peer{number: number, addr: a}
		case p.addr != a && n.metaAddr[number] != a:
			n.readdress(p, a)
		}
		n.metaAddr[number] = a
	}
	n.order = slices.AppendSeq(n.order[:0], maps.Keys(n.peers))
	slices.Sort(n.order)
}

// ahead reports whether p has an authenticated link to this node, whose copy of group 0 may
// be too old to contain p. p may be the leader that will bring it up to date.
func (n *Node) ahead(p *peer) bool {
	if n.meta.isRemoved(p.number) {
		return false
	}
	for l := range n.inbound {
		if l.peer == p {
			return true
		}
	}
	return false
}

// named reports whether some group's configuration contains the node. Then its vote still
// counts, even if it was removed from the cluster.
func (n *Node) named(number uint64) bool {
	for _, g := range n.groups {
		if slices.Contains(g.members(), number) {
			return true
		}
	}
	return false
}

// closeInbound closes a removed node's links. It learns of its removal when it dials again.
func (n *Node) closeInbound(p *peer) {
	for _, l := range inOrder(n.inbound) {
		if l.peer == p {
			l.close(nil)
		}
	}
}

func (n *Node) readdress(p *peer, a Addr) {
	if p.addr.Bus() == a.Bus() {
		p.addr = a
		return
	}
	p.addr, p.wait, p.nextAt = a, 0, 0
	if p.link != nil {
		p.link.close(nil)
	}
}

// dial dials each peer without a link.
func (n *Node) dial() {
	for _, number := range n.order {
		p := n.peers[number]
		if p.link != nil || p.dialing || n.now.Mono < p.nextAt || n.cfg.Dial == nil {
			continue
		}
		p.dialing = true
		n.cfg.Dial(p.addr.Bus(), func(s Socket, err error) *Link { return n.dialDone(p, s, err) })
	}
}

func (n *Node) dialDone(p *peer, s Socket, err error) *Link {
	p.dialing = false
	p.wait = min(max(redialMin, 2*p.wait), redialMax)
	p.nextAt = n.now.Mono + p.wait
	if err != nil {
		n.tryElsewhere(p)
		p.failure, p.opening, p.unsure = err, false, false
		if errors.Is(err, syscall.ECONNREFUSED) {
			p.phase = starting // the next process, if there will be one
			n.peerDied(p)
		}
		return nil
	}
	l := &Link{n: n, sock: s, state: linkChallenge, peer: p, isDialled: true, born: n.ticks, heard: n.ticks}
	if p.closed || n.peers[p.number] != p || n.fatal != nil {
		l.close(nil)
		return l
	}
	_ = s.SetKeepAlive(10)
	p.link = l
	l.nonces = n.nonce()
	l.put(fHello, l.nonces)
	l.flush()
	return l
}

// tryElsewhere chooses another address for the next attempt if there is one. What p has said is newer than the members in
// group 0 if this node was away, and older if p has got another name since then.
func (n *Node) tryElsewhere(p *peer) {
	for _, a := range []Addr{p.said, n.metaAddr[p.number]} {
		if a.BusPort != 0 && a.Bus() != p.addr.Bus() {
			p.addr = a
			return
		}
	}
}

// peerDied lets the followers of p campaign soon: its port refuses connections.
func (n *Node) peerDied(p *peer) {
	for _, g := range n.groups {
		if g.lead == p.number {
			g.leaderDied()
		}
	}
}

// onDialled handles a new link to a peer. Pending proposals are its first messages.
func (n *Node) onDialled(l *Link) {
	l.peer.wait, l.peer.failure, l.peer.opening, l.peer.unsure = 0, nil, false, false
	l.peer.heardTick = n.ticks
	n.remind(l.peer)     // it must know before this node asks for its vote
	n.sendSyncLatency(l) // its clock must be known before it is elected
	n.sendNewsTo(l.peer)
	l.peer.castMissed = true
	n.castAgain(l.peer)
	for _, g := range n.groups {
		if g.lead == l.peer.number && !g.isLeader() {
			g.forwardLocal()
		}
	}
}

// onAccepted handles a new link from a peer. The address that the peer announces is newer
// than the one in group 0.
func (n *Node) onAccepted(l *Link, from, incarnation uint64, a announcement) {
	addr := a.Addr
	delete(n.unauthenticated, l)
	p := n.peers[from]
	if p == nil {
		p = &peer{number: from, addr: addr}
		n.peers[from] = p
		n.order = append(n.order, from)
		slices.Sort(n.order)
	}
	l.peer = p
	n.inbound[l] = struct{}{}
	for _, o := range inOrder(n.inbound) {
		if o != l && o.peer == p {
			o.close(nil) // p has given it up. What comes on the new link must not be cut when that is seen here
		}
	}
	if p.incarnation != incarnation {
		p.phase = starting
		p.reaches.restarted()
	}
	p.said = addr
	p.isUnsigned = false
	p.heardTick, p.incarnation, p.ends, p.lost, p.gaps = n.ticks, incarnation, a.Ends, a.Lost, a.Gaps
	n.hearEpochs(p, a.Epochs)
	n.checkEnds(p)
	for _, o := range n.peers {
		if o != p && !o.up() && o.addr.Bus() == addr.Bus() {
			n.lostAll(o) // p has replaced it there
		}
	}
	if addr.Bus() != p.addr.Bus() && addr.BusPort != 0 {
		n.readdress(p, addr)
	}
	if !p.up() {
		p.nextAt = 0 // it is alive: dial it now
	}
	for _, g := range n.groups {
		g.abortOutgoing(from) // its last reply about a snapshot may be lost with the old link
	}
}

func (n *Node) linkClosed(l *Link, wasUp bool) {
	delete(n.unauthenticated, l)
	delete(n.inbound, l)
	p := l.peer
	if p == nil {
		return
	}
	if wasUp {
		n.cfg.Cut(p.number)
	}
	if !l.isDialled {
		for _, g := range n.groups {
			g.abortIncoming(p.number)
		}
		if !n.hears(p) {
			n.cfg.Lost(p.number)
		}
		return
	}
	if p.link != l {
		return
	}
	p.link = nil
	p.unsure = false
	if p.opening = !wasUp; wasUp {
		p.nextAt = 0
	} else {
		n.tryElsewhere(p)
	}
	for _, g := range n.groups {
		g.unreachable(p.number)
		g.abortOutgoing(p.number)
	}
}

func (g *group) unreachable(number uint64) {
	if g.isLeader() {
		g.rn.ReportUnreachable(number)
	}
}

// checkLinks closes links that have been silent for too long, once per tick.
func (n *Node) checkLinks() {
	for _, l := range inOrder(n.unauthenticated) {
		if n.ticks-l.born > handshakeTicks {
			l.close(fmt.Errorf("no handshake"))
		}
	}
	for _, number := range n.order {
		p := n.peers[number]
		l := p.link
		switch {
		case l == nil:
		case l.state != linkUp && n.ticks-l.born > handshakeTicks, n.ticks-l.heard > silenceTicksMax:
			l.close(fmt.Errorf("silent"))
		case l.state == linkUp && n.every(pingTicks):
			l.put(fPing)
			n.sendNewsTo(p)
			n.sendSyncLatency(l)
			n.sendReach(p)
			n.tellUnlisted(p)
			n.castAgain(p)
		}
	}
	n.dial()
}

func (n *Node) flushLinks() {
	n.releaseAt = 0
	for _, number := range n.order {
		if p := n.peers[number]; p.link != nil {
			n.releaseDue(p)
			p.link.flush()
		}
	}
}

// sendRaft sends a message, now or a little later. If it can't, it reports that to raft.
func (n *Node) sendRaft(g *group, m *pb.Message) {
	p := n.peers[m.GetTo()]
	switch {
	case m.GetType() == pb.MsgSnap:
		g.sendSnapshot(p, m)
	case p == nil || !p.up() || p.link.unsent > unsentBytesMax:
		// While a big message is being sent, raft must not send it again. The
		// follower will notice that this message is missing, and say so.
		if m.GetType() == pb.MsgApp && (p == nil || !p.up() || p.link.bigs == 0) {
			g.unreachable(m.GetTo())
		}
	case m.GetType() == pb.MsgApp && p.link.unsent > probeUnsentMax && (p.link.repeats(g.id, m) || g.probing(m.GetTo())):
		// A probe is being sent already. Each reply to a heartbeat makes raft send
		// another, which would fill a slow link with copies of the same entries.
	case n.delay(g, p, m):
	default:
		n.putRaft(g, p, m)
	}
}

func (n *Node) putRaft(g *group, p *peer, m *pb.Message) {
	n.sent++
	if err := p.link.putRaft(g.id, m); err != nil {
		n.fail(fmt.Errorf("group %d: encode %v: %w", g.id, m.GetType(), err))
	}
}

// probing reports whether raft is still looking for the end of the peer's log.
func (g *group) probing(number uint64) (yes bool) {
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		yes = yes || id == number && pr.State == tracker.StateProbe
	})
	return yes
}

// sendForward sends a proposal to the group's leader. It returns false if it can't.
func (n *Node) sendForward(g *group, p *Proposal) bool {
	to := n.peers[g.lead]
	if to == nil || !to.up() || to.link.unsent > unsentBytesMax {
		return false
	}
	if p.fragment.total != 0 { // its data never changes
		to.link.putBig(newBigMessage(fForwardFragment,
			p.fragment.append(appendProposalID(nil, g.id, g.term, n.incarnation, p.seq)), p.Data))
		return true
	}
	t := fForward
	if p.fragment.setsTime {
		t = fForwardTime
	}
	err := to.link.putBulk(t, 28+len(p.Data), func(b []byte) ([]byte, error) {
		b = appendProposalID(b, g.id, g.term, n.incarnation, p.seq)
		return append(b, p.Data...), nil
	})
	return err == nil
}

// sendRefusal tells the node that sent f that it is not applied and never will be.
func (n *Node) sendRefusal(g *group, f forwarded, why byte) {
	if to := n.peers[f.from]; to != nil && to.up() {
		to.link.put(fRefuse, appendProposalID(nil, g.id, g.term, f.incarnation, f.seq), []byte{why})
	}
}

func appendProposalID(b []byte, group uint32, term, incarnation, seq uint64) []byte {
	b = binary.LittleEndian.AppendUint32(b, group)
	b = binary.LittleEndian.AppendUint64(b, term)
	b = binary.LittleEndian.AppendUint64(b, incarnation)
	return binary.LittleEndian.AppendUint64(b, seq)
}

// received takes a message from an authenticated peer. payload is valid during the call.
func (n *Node) received(p *peer, t frameType, payload []byte) error {
	p.heardTick = n.ticks
	f := fields{b: payload}
	g := n.group(f.u32())
	if f.bad {
		return fmt.Errorf("%w: type %d of %d bytes", errFrame, t, len(payload))
	}
	if g == nil {
		return nil // this node does not have the group yet; raft will send it again
	}
	if t.isOfGroup() && !n.isSameEpoch(p, g.id) {
		return nil
	}
	switch t {
	case fRaft:
		return n.receivedRaft(p, g, f)
	case fForward, fForwardFragment, fForwardTime:
		term, inc, seq := f.u64(), f.u64(), f.u64()
		at := fragment{setsTime: t == fForwardTime}
		if t == fForwardFragment {
			at = f.fragment()
		}
		if f.bad || inc == 0 || seq == 0 || t == fForwardFragment && at.total == 0 {
			return fmt.Errorf("%w: forwarded proposal", errFrame)
		}
		n.clientsWait(p)
		g.acceptForwarded(term, forwarded{p.number, inc, seq, at, slices.Clone(f.b)})
	case fRefuse:
		term, inc, seq := f.u64(), f.u64(), f.u64()
		if !f.bad && inc == n.incarnation {
			err := ErrNoSpace
			if len(f.b) > 0 && f.b[0] == refusedBusy {
				err = ErrDropped
			}
			g.onRefused(term, seq, err)
		}
	case fSnapBegin, fSnapChunk, fSnapAck:
		return g.snapshotFrame(p, t, f)
	case fDisk:
		return n.receivedSyncLatency(p, f)
	case fState:
		return g.receivedState(p, f)
	case fBroadcast:
		return n.receivedBroadcast(p, f)
	case fUnlisted:
		n.onUnlisted(p)
	case fReach:
		return g.receivedReach(p, f)
	case fNews:
		return n.receivedNews(p, f)
	case fPipes:
		n.cfg.Pipes(p.number, f.b)
	}
	return nil // a type of a later version, which may be ignored
}

// receivedRaft hands a message of a peer's raft to this node's.
func (n *Node) receivedRaft(p *peer, g *group, f fields) error {
	m := &pb.Message{}
	if err := proto.Unmarshal(f.b, m); err != nil {
		return fmt.Errorf("%w: raft message: %v", errFrame, err)
	}
	if err := checkMessage(m, p.number, n.Number); err != nil {
		return err
	}
	if m.GetType() == pb.MsgReadIndex {
		n.clientsWait(p)
		if !g.isLeader() { // raft would send it on as a message of p, which no node takes from this one. p will ask again
			return nil
		}
		if !g.leaderReady() { // see startRead
			g.early = append(slices.DeleteFunc(g.early, func(e *pb.Message) bool { return e.GetFrom() == p.number }), m)
			return nil
		}
	}
	g.step(m)
	return nil
}

// checkMessage returns an error for a message that no correct peer sends to this node.
// Raft could panic on it.
func checkMessage(m *pb.Message, from, to uint64) error {
	bad := m.GetTo() != to || m.GetFrom() != from && m.GetType() != pb.MsgTransferLeader || raft.IsLocalMsg(m.GetType())
	switch m.GetType() {
	case pb.MsgProp, pb.MsgSnap, pb.MsgStorageAppend, pb.MsgStorageApply, pb.MsgStorageAppendResp, pb.MsgStorageApplyResp,
		pb.MsgForgetLeader, pb.MsgHup, pb.MsgBeat, pb.MsgUnreachable, pb.MsgSnapStatus, pb.MsgCheckQuorum:
		bad = true
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp:
		bad = bad || len(m.GetContext()) != 0 && len(m.GetContext()) != 8
	case pb.MsgReadIndex, pb.MsgReadIndexResp:
		bad = bad || len(m.GetEntries()) != 1
	case pb.MsgApp:
		for i, e := range m.GetEntries() {
			bad = bad || e.GetIndex() != m.GetIndex()+1+uint64(i) || e.GetTerm() == 0
		}
	}
	if m.GetType() != pb.MsgReadIndex && m.GetTerm() == 0 {
		bad = true
	}
	if bad {
		return fmt.Errorf("%w: raft message %v from %d to %d", errFrame, m.GetType(), m.GetFrom(), m.GetTo())
	}
	return nil
}
