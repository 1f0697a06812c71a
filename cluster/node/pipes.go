package node

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// A pipe is a byte stream that is multiplexed over the peer link between two nodes, so it needs no port, password or
// certificate of its own. It acts as a socket at both ends, and connects a client's session to the proxy session that
// runs the client's commands on another shard.
//
// In each iteration of the event loop, the output of all pipes to one node is sent as one message of records:
//
//	kind 1 | number 8 | size 4 | data
//
// The number is assigned by the node that opened the pipe. The openedByReceiver bit of the kind says which node that
// is.

type pipeKind uint8

const (
	pipeOpen         pipeKind = iota // opens a pipe; the data is a resp.Greeting
	pipeData                         // carries bytes of the stream
	pipeCredit                       // flow control: size bytes were read, and as many more may be sent
	pipeInterrupt                    // unblocks a blocked command; size holds an engine.UnblockMode
	pipeEnd                          // the sender has stopped writing and reading
	openedByReceiver pipeKind = 0x80
)

const (
	pipeHeaderBytes = 13
	pipeWindow      = 256 << 10 // flow control window: the most bytes in transit or unread per pipe
)

var errPipeClosed = errors.New("the peer connection has closed")

type pipeID struct {
	peer            uint64
	isOpenedLocally bool
	number          uint64
}

// pipes manages all of a node's pipes, which are byte streams that carry client sessions over the links to other
// nodes.
type pipes struct {
	node                   *cluster.Node
	acceptForwardedSession func(sock resp.Socket, greeting []byte) *resp.Conn
	bell                   *turn.Bell

	windowBytes int // the flow control window, which must be the same at all nodes

	isAsleep bool // the task is idle, and must be woken through bell
	all      map[pipeID]*pipe
	// lastNumber is the number of the last pipe that this node opened. Numbering starts at the process's incarnation,
	// so that numbers differ from those used before a restart.
	lastNumber   uint64
	ready        []*pipe
	awaitingLink []*pipe // pipes that wait for buffer space in their peer link
	outgoing     []outgoingRecords
}

func newPipes(accept func(sock resp.Socket, greeting []byte) *resp.Conn, windowBytes int) pipes {
	return pipes{acceptForwardedSession: accept, windowBytes: windowBytes, all: map[pipeID]*pipe{}}
}

// outgoingRecords holds the encoded pipe records that wait to be sent to one peer.
type outgoingRecords struct {
	peer uint64
	data []byte
}

// pipe is a flow-controlled byte stream over the link between two nodes. It implements resp.Socket.
type pipe struct {
	pipeID
	pipes *pipes
	owner resp.SocketOwner
	shard uint32 // the peer's shard; set only if this node opened the pipe

	in                  []byte
	readOffset          int
	uncreditedBytes     int // bytes read since the last pipeCredit record was sent
	sendWindow          int // bytes that may still be sent before the peer grants more credit
	wantRead, wantWrite bool
	isReady, awaitsLink bool
	hasPeerClosed       bool
	closed              bool
}

// open creates a pipe, a byte stream that carries a forwarded client session to a node of the given shard.
func (t *pipes) open(shard uint32, peer uint64, greeting []byte, owner resp.SocketOwner) *pipe {
	t.lastNumber++
	s := t.add(pipeID{peer, true, t.lastNumber})
	s.owner = owner
	s.shard = shard
	t.queueRecord(s, pipeOpen, len(greeting), greeting)
	return s
}

// add creates and registers a pipe, the byte stream of one forwarded client session, with a full send window.
func (t *pipes) add(id pipeID) *pipe {
	s := &pipe{pipeID: id, pipes: t, sendWindow: t.windowBytes, wantRead: true}
	t.all[id] = s
	return s
}

// queueRecord encodes a record of the forwarded session's stream s, to be sent to the peer at the next flush. size is
// the length of data, except that it holds the granted bytes for pipeCredit and the unblock mode for pipeInterrupt.
func (t *pipes) queueRecord(s *pipe, kind pipeKind, size int, data []byte) {
	if !s.isOpenedLocally {
		kind |= openedByReceiver
	}
	i := slices.IndexFunc(t.outgoing, func(o outgoingRecords) bool { return o.peer == s.peer })
	if i < 0 {
		i = len(t.outgoing)
		t.outgoing = append(t.outgoing, outgoingRecords{peer: s.peer})
	}
	b := append(t.outgoing[i].data, byte(kind))
	b = binary.LittleEndian.AppendUint64(b, s.number)
	b = binary.LittleEndian.AppendUint32(b, uint32(size))
	t.outgoing[i].data = append(b, data...)
}

// flush sends the queued records of all pipes, the byte streams of forwarded client sessions. Records stay queued if
// their link is not open yet, which can happen because the accepting node starts to use a link before the dialing node
// does.
//
// The result sent is true if the caller must flush the node's messages. deliveredToSelf is true if records were
// delivered to this node itself, as happens when a session's database has moved to this shard.
func (t *pipes) flush() (sent, deliveredToSelf bool) {
	for i := range t.outgoing {
		if o := &t.outgoing[i]; len(o.data) > 0 {
			if o.peer == t.node.Number {
				deliveredToSelf = true
				t.deliverToSelf(o)
				continue
			}
			if !t.node.SendPipes(o.peer, o.data) {
				continue
			}
			sent = true
			if o.data = o.data[:0]; cap(o.data) > pipeWindow {
				o.data = nil
			}
		}
	}
	return sent, deliveredToSelf
}

// deliverToSelf delivers the records that this node has sent to itself. REQUIRES: the event loop is at the end of an
// iteration.
func (t *pipes) deliverToSelf(o *outgoingRecords) {
	data := o.data
	o.data = nil
	t.receive(o.peer, data)
}

// roomFor returns how many more bytes of forwarded session data can be queued for peer before the next flush.
func (t *pipes) roomFor(peer uint64) int {
	if peer == t.node.Number {
		return pipeWindow
	}
	freeBytes := t.node.PipesRoom(peer)
	for i := range t.outgoing {
		if t.outgoing[i].peer == peer {
			freeBytes = max(freeBytes-len(t.outgoing[i].data), 0)
		}
	}
	return freeBytes
}

// receive decodes the records in a message from another node, and dispatches each record to its pipe.
func (t *pipes) receive(from uint64, b []byte) {
	for len(b) >= pipeHeaderBytes {
		// A record has this layout, with sizes in bytes: kind 1 | number 8 | size 4 | data.
		kind := pipeKind(b[0])
		number := binary.LittleEndian.Uint64(b[1:])
		size := int(binary.LittleEndian.Uint32(b[9:]))
		b = b[pipeHeaderBytes:]
		id := pipeID{from, kind&openedByReceiver != 0, number}
		kind &^= openedByReceiver

		var data []byte
		// Only pipeOpen and pipeData carry data. In the other records, size is not a length.
		if kind <= pipeData {
			size = min(size, len(b))
			data, b = b[:size], b[size:]
		}

		s := t.all[id]
		switch {
		case kind == pipeOpen && s == nil && !id.isOpenedLocally:
			t.accept(id, data)
		// This node has closed the pipe. Repeat the notice, which may have been lost with an earlier link.
		case s == nil && kind == pipeData:
			t.queueRecord(&pipe{pipeID: id}, pipeEnd, 0, nil)
		case s == nil:
			// Any other record for an unknown pipe is ignored.
		case kind == pipeData:
			// The unread bytes move to the front of the buffer, and the new data follows them.
			s.in = append(s.in[:copy(s.in, s.in[s.readOffset:])], data...)
			s.readOffset = 0
			s.markReady()
		case kind == pipeCredit:
			s.sendWindow += size
			s.markReady()
		case kind == pipeInterrupt:
			if c, ok := s.owner.(*resp.Conn); ok {
				c.Interrupted(engine.UnblockMode(size))
			}
		case kind == pipeEnd:
			s.hasPeerClosed = true
			s.markReady()
		}
	}
}

// accept creates the local end of a pipe that another node has opened, and the session that runs its commands. greeting
// describes the forwarded client.
func (t *pipes) accept(id pipeID, greeting []byte) {
	s := t.add(id)
	if c := t.acceptForwardedSession(s, greeting); c != nil {
		s.owner = c
	}
}

// closeAllTo closes all pipes to peer after the link to it has broken. It also sends an end record for each pipe,
// because the peer may have noticed the break earlier and opened some of the pipes since then.
func (t *pipes) closeAllTo(peer uint64) {
	var ofPeer []*pipe
	for s := range maps.Values(t.all) {
		if s.peer == peer {
			ofPeer = append(ofPeer, s)
		}
	}
	// Sorting makes the order of the notifications deterministic, unlike the order of the map.
	slices.SortFunc(ofPeer, func(a, b *pipe) int {
		return cmp.Or(cmp.Compare(a.number, b.number), b2i(a.isOpenedLocally)-b2i(b.isOpenedLocally))
	})
	for _, s := range ofPeer {
		s.closed = true
		delete(t.all, s.pipeID)
	}
	t.outgoing = slices.DeleteFunc(t.outgoing, func(o outgoingRecords) bool { return o.peer == peer })
	for _, s := range ofPeer {
		t.queueRecord(s, pipeEnd, 0, nil)
		s.owner.Closed()
	}
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

// turn serves the pipes that are readable or that wait for buffer space. The task becomes idle only after a pass that
// finds no such pipe. Otherwise, a pipe whose link stays full would wake the task repeatedly, and the event loop would
// spin.
func (t *pipes) turn(now time.Duration) turn.Wake {
	if t.isAsleep = len(t.ready) == 0 && len(t.awaitingLink) == 0; t.isAsleep {
		return turn.Idle()
	}
	if t.notifyOwners() {
		return turn.At(now)
	}
	return turn.Each(turn.Never) // Run in the next event loop iteration, but do not wake the loop for it.
}

// wakeUp wakes the task that serves the pipes, if that task is idle.
func (t *pipes) wakeUp() {
	if t.isAsleep {
		t.isAsleep = false
		t.bell.Ring()
	}
}

// notifyOwners notifies the sessions whose pipes have become readable or writable. It reports whether further
// notifications are pending.
func (t *pipes) notifyOwners() (more bool) {
	// The pipes whose peer link was full are checked again in every pass.
	for _, s := range t.awaitingLink {
		s.awaitsLink = false
		if !s.closed {
			s.markReady()
		}
	}
	t.awaitingLink = t.awaitingLink[:0]

	ready := t.ready
	t.ready = nil
	for _, s := range ready {
		s.isReady = false
		if s.closed {
			continue
		}

		if s.wantRead && s.isReadable() {
			s.owner.Readable()
		}
		if s.wantWrite && !s.closed {
			if linkFreeBytes := t.roomFor(s.peer); linkFreeBytes > 0 && s.sendWindow > 0 {
				s.owner.Writable()
			} else if linkFreeBytes == 0 {
				s.waitForLink()
			}
		}
		// Notifications are level-triggered, so a pipe with unread input stays ready.
		if !s.closed && s.wantRead && s.isReadable() {
			s.markReady()
		}
	}
	return len(t.ready) > 0
}

// HasPeerClosed reports whether the other node has ended the session, even if its requests are still unread.
func (s *pipe) HasPeerClosed() bool { return s.hasPeerClosed }

// isReadable reports whether Read would return bytes or the end of the stream.
func (s *pipe) isReadable() bool { return len(s.in) > s.readOffset || s.hasPeerClosed }

// markReady queues the pipe, so that the next pass of notifyOwners checks whether its session can read or write.
func (s *pipe) markReady() {
	if !s.isReady {
		s.isReady = true
		s.pipes.ready = append(s.pipes.ready, s)
		s.pipes.wakeUp()
	}
}

// waitForLink registers the pipe to be retried in later iterations of the event loop, because the buffer of its peer
// link is full.
func (s *pipe) waitForLink() {
	if !s.awaitsLink {
		s.awaitsLink = true
		s.pipes.awaitingLink = append(s.pipes.awaitingLink, s)
		s.pipes.wakeUp()
	}
}

// Read implements resp.Socket by returning buffered bytes from the peer, without blocking. It grants the peer more
// flow-control credit as the bytes are consumed.
func (s *pipe) Read(p []byte) (n int, err error) {
	if s.closed {
		return 0, errPipeClosed
	}
	n = copy(p, s.in[s.readOffset:])
	s.readOffset += n
	if s.readOffset == len(s.in) {
		if s.in, s.readOffset = s.in[:0], 0; cap(s.in) > pipeWindow/4 {
			s.in = nil
		}
	}
	s.uncreditedBytes += n
	if s.uncreditedBytes >= s.pipes.windowBytes/4 && !s.hasPeerClosed {
		s.pipes.queueRecord(s, pipeCredit, s.uncreditedBytes, nil)
		s.uncreditedBytes = 0
	}
	if n == 0 && s.hasPeerClosed {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements resp.Socket by sending as many bytes as flow control and the connection to the peer allow, without
// blocking.
func (s *pipe) Write(p []byte) (n int, err error) {
	if s.closed || s.hasPeerClosed {
		return 0, errPipeClosed
	}
	linkFreeBytes := s.pipes.roomFor(s.peer)
	if n = min(len(p), s.sendWindow, linkFreeBytes); n > 0 {
		s.sendWindow -= n
		s.pipes.queueRecord(s, pipeData, n, p[:n])
	}
	if n < len(p) && s.sendWindow > 0 {
		s.waitForLink()
	}
	return n, nil
}

// Interrupt implements resp.ForwardSocket by asking the peer to unblock the forwarded command.
func (s *pipe) Interrupt(mode engine.UnblockMode) {
	s.pipes.queueRecord(s, pipeInterrupt, int(mode), nil)
}

// IsSuperseded reports whether new sessions for this pipe's shard would now be forwarded to a different node than the
// pipe's peer. See resp/forward_session.go.
func (s *pipe) IsSuperseded() bool {
	best := s.pipes.node.NodeOf(s.shard)
	return s.peer != s.pipes.node.Number && best != 0 && best != s.peer
}

// WantRead implements resp.Socket by turning read notifications on or off. If input is already waiting, turning them
// on wakes the owner.
func (s *pipe) WantRead(on bool) {
	s.wantRead = on
	if on && s.isReadable() {
		s.markReady()
	}
}

// WantWrite implements resp.Socket by turning write notifications on or off.
func (s *pipe) WantWrite(on bool) { s.wantWrite = on }

// Cork implements resp.Socket. It does nothing, because all writes in one iteration of the event loop are sent
// together anyway.
func (s *pipe) Cork(bool) {}

// CloseWrite implements resp.Socket. Unlike a TCP half-close, it also ends the peer's writing.
func (s *pipe) CloseWrite() error {
	s.pipes.queueRecord(s, pipeEnd, 0, nil)
	return nil
}

// Close implements resp.Socket by unregistering the pipe and notifying the peer, unless the peer has already ended the
// pipe.
func (s *pipe) Close() error {
	if !s.closed {
		s.closed = true
		delete(s.pipes.all, s.pipeID)
		if !s.hasPeerClosed {
			s.pipes.queueRecord(s, pipeEnd, 0, nil)
		}
	}
	return nil
}

// RemoteAddr implements resp.Socket by returning "", because a pipe has no network address.
func (s *pipe) RemoteAddr() string { return "" }

// LocalAddr implements resp.Socket by returning "", because a pipe has no network address.
func (s *pipe) LocalAddr() string { return "" }

// SetKeepAlive implements resp.Socket. It does nothing, because the underlying peer link detects dead peers itself.
func (s *pipe) SetKeepAlive(int) error { return nil }
