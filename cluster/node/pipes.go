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

// A pipe is a connection from one node to another that lies in the link between them, so that it needs no port, no
// password and no certificate of its own. It is a socket for the sessions at both ends: that of a client at the node
// which has accepted it, and the one that acts for it at a node of another shard.
//
// What all pipes have for one node in a turn is one message of records:
//
//	kind 1 | number 8 | size 4 | data
//
// The number is that of the node which has opened the pipe; the kind says which of the two that is.

type pipeKind uint8

const (
	pipeOpen      pipeKind = iota // data: resp.Greeting
	pipeData                      //
	pipeCredit                    // size: so much has been read, and as much more may come
	pipeInterrupt                 // size: an engine.UnblockMode
	pipeEnd                       // nothing more comes, and nothing is read any more
	byReceiver    pipeKind = 0x80 // the receiver of the record has opened the pipe
)

const (
	pipeHead   = 13
	pipeWindow = 256 << 10 // may be on its way, or unread at the other end
)

var errCut = errors.New("the peer connection has closed")

type pipeID struct {
	peer   uint64
	here   bool // it was opened here
	number uint64
}

// pipes are those of a node.
type pipes struct {
	node      *cluster.Node
	acceptFar func(sock resp.Socket, greeting []byte) *resp.Conn
	bell      *turn.Bell

	isAsleep bool // it has no turn until the bell rings
	all      map[pipeID]*pipe
	// last is the number of the last one that was opened here. The first comes after the process' own, so that none is
	// like one of the process before.
	last    uint64
	ready   []*pipe
	full    []*pipe // that wait for room in the link
	sending []sending
}

// sending is what a turn has for one node.
type sending struct {
	peer uint64
	data []byte
}

// pipe implements resp.Socket.
type pipe struct {
	pipeID
	of    *pipes
	owner resp.SocketOwner
	shard uint32 // of the other node, if the pipe was opened here

	in                  []byte
	read                int // of in
	credit              int // read since the other end was told
	room                int // that the other end has
	wantRead, wantWrite bool
	isReady, isFull     bool
	ended               bool // the other end is closed
	closed              bool
}

// open opens a pipe to a node of a shard.
func (t *pipes) open(shard uint32, peer uint64, greeting []byte, owner resp.SocketOwner) *pipe {
	t.last++
	s := t.add(pipeID{peer, true, t.last})
	s.owner, s.shard = owner, shard
	t.put(s, pipeOpen, len(greeting), greeting)
	return s
}

func (t *pipes) add(id pipeID) *pipe {
	s := &pipe{pipeID: id, of: t, room: pipeWindow, wantRead: true}
	t.all[id] = s
	return s
}

// put adds a record to what the turn sends.
func (t *pipes) put(s *pipe, kind pipeKind, size int, data []byte) {
	if !s.here {
		kind |= byReceiver
	}
	i := slices.IndexFunc(t.sending, func(o sending) bool { return o.peer == s.peer })
	if i < 0 {
		i = len(t.sending)
		t.sending = append(t.sending, sending{peer: s.peer})
	}
	b := append(t.sending[i].data, byte(kind))
	b = binary.LittleEndian.AppendUint64(b, s.number)
	b = binary.LittleEndian.AppendUint32(b, uint32(size))
	t.sending[i].data = append(b, data...)
}

// flush sends what the turn has, or keeps it if the link is not open yet: the node that accepts a link uses it before
// the one that dials it. sent: the node has messages to flush. own: something is for this node itself, which sessions
// use whose database has come here.
func (t *pipes) flush() (sent, own bool) {
	for i := range t.sending {
		if o := &t.sending[i]; len(o.data) > 0 {
			if o.peer == t.node.Number {
				own = true
				t.loop(o)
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
	return sent, own
}

// loop hands to this node what it has sent to itself. REQUIRES: the turn ends.
func (t *pipes) loop(o *sending) {
	data := o.data
	o.data = nil
	t.receive(o.peer, data)
}

// roomFor returns how much the link with a node takes in this turn.
func (t *pipes) roomFor(peer uint64) int {
	if peer == t.node.Number {
		return pipeWindow
	}
	size := t.node.PipesRoom(peer)
	for i := range t.sending {
		if t.sending[i].peer == peer {
			size = max(size-len(t.sending[i].data), 0)
		}
	}
	return size
}

// receive takes what another node has sent.
func (t *pipes) receive(from uint64, b []byte) {
	for len(b) >= pipeHead {
		kind, number, size := pipeKind(b[0]), binary.LittleEndian.Uint64(b[1:]), int(binary.LittleEndian.Uint32(b[9:]))
		b = b[pipeHead:]
		id := pipeID{from, kind&byReceiver != 0, number}
		kind &^= byReceiver
		var data []byte
		if kind <= pipeData {
			size = min(size, len(b))
			data, b = b[:size], b[size:]
		}
		s := t.all[id]
		switch {
		case kind == pipeOpen && s == nil && !id.here:
			t.accept(id, data)
		case s == nil && kind == pipeData: // it was closed here. The other end may not know, as the link was another one then.
			t.put(&pipe{pipeID: id}, pipeEnd, 0, nil)
		case s == nil:
		case kind == pipeData:
			s.in, s.read = append(s.in[:copy(s.in, s.in[s.read:])], data...), 0
			s.wake()
		case kind == pipeCredit:
			s.room += size
			s.wake()
		case kind == pipeInterrupt:
			if c, ok := s.owner.(*resp.Conn); ok {
				c.Interrupted(engine.UnblockMode(size))
			}
		case kind == pipeEnd:
			s.ended = true
			s.wake()
		}
	}
}

func (t *pipes) accept(id pipeID, greeting []byte) {
	s := t.add(id)
	if c := t.acceptFar(s, greeting); c != nil {
		s.owner = c
	}
}

// cut ends all pipes with a node, and tells it: it may have seen the link close earlier, and have opened pipes since
// then.
func (t *pipes) cut(peer uint64) {
	var of []*pipe
	for s := range maps.Values(t.all) {
		if s.peer == peer {
			of = append(of, s)
		}
	}
	slices.SortFunc(of, func(a, b *pipe) int { return cmp.Or(cmp.Compare(a.number, b.number), b2i(a.here)-b2i(b.here)) })
	for _, s := range of {
		s.closed = true
		delete(t.all, s.pipeID)
	}
	t.sending = slices.DeleteFunc(t.sending, func(o sending) bool { return o.peer == peer })
	for _, s := range of {
		t.put(s, pipeEnd, 0, nil)
		s.owner.Closed()
	}
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

// turn serves the pipes that have news, or wait for room. It falls asleep only after a turn without any, so that a pipe
// that finds the link full again and again does not keep the loop turning.
func (t *pipes) turn(now time.Duration) turn.Wake {
	if t.isAsleep = len(t.ready) == 0 && len(t.full) == 0; t.isAsleep {
		return turn.Idle()
	}
	if t.deliver() {
		return turn.At(now)
	}
	return turn.Each(turn.Never)
}

func (t *pipes) wakeUp() {
	if t.isAsleep {
		t.isAsleep = false
		t.bell.Ring()
	}
}

// deliver tells the sessions what has come, and where there is room again. It returns whether there is more to tell.
func (t *pipes) deliver() (more bool) {
	for _, s := range t.full {
		if s.isFull = false; !s.closed {
			s.wake()
		}
	}
	t.full = t.full[:0]
	ready := t.ready
	t.ready = nil
	for _, s := range ready {
		s.isReady = false
		if s.closed {
			continue
		}
		if s.wantRead && s.hasNews() {
			s.owner.Readable()
		}
		if s.wantWrite && !s.closed {
			if size := t.roomFor(s.peer); size > 0 && s.room > 0 {
				s.owner.Writable()
			} else if size == 0 {
				s.waitForLink()
			}
		}
		if !s.closed && s.wantRead && s.hasNews() {
			s.wake()
		}
	}
	return len(t.ready) > 0
}

func (s *pipe) hasNews() bool { return len(s.in) > s.read || s.ended }

func (s *pipe) wake() {
	if !s.isReady {
		s.isReady = true
		s.of.ready = append(s.of.ready, s)
		s.of.wakeUp()
	}
}

// waitForLink has the next turns look for room in the link.
func (s *pipe) waitForLink() {
	if !s.isFull {
		s.isFull = true
		s.of.full = append(s.of.full, s)
		s.of.wakeUp()
	}
}

// Read implements resp.Socket.
func (s *pipe) Read(p []byte) (n int, err error) {
	if s.closed {
		return 0, errCut
	}
	n = copy(p, s.in[s.read:])
	if s.read += n; s.read == len(s.in) {
		if s.in, s.read = s.in[:0], 0; cap(s.in) > pipeWindow/4 {
			s.in = nil
		}
	}
	if s.credit += n; s.credit >= pipeWindow/4 && !s.ended {
		s.of.put(s, pipeCredit, s.credit, nil)
		s.credit = 0
	}
	if n == 0 && s.ended {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements resp.Socket.
func (s *pipe) Write(p []byte) (n int, err error) {
	if s.closed || s.ended {
		return 0, errCut
	}
	size := s.of.roomFor(s.peer)
	if n = min(len(p), s.room, size); n > 0 {
		s.room -= n
		s.of.put(s, pipeData, n, p[:n])
	}
	if n < len(p) && s.room > 0 {
		s.waitForLink()
	}
	return n, nil
}

// Interrupt implements resp.ForwardSocket.
func (s *pipe) Interrupt(mode engine.UnblockMode) { s.of.put(s, pipeInterrupt, int(mode), nil) }

// IsSuperseded reports whether a new pipe to the same shard would lead to another node (resp/forward_follow.go).
func (s *pipe) IsSuperseded() bool {
	best := s.of.node.NodeOf(s.shard)
	return s.peer != s.of.node.Number && best != 0 && best != s.peer
}

// WantRead implements resp.Socket.
func (s *pipe) WantRead(on bool) {
	if s.wantRead = on; on && s.hasNews() {
		s.wake()
	}
}

// WantWrite implements resp.Socket.
func (s *pipe) WantWrite(on bool) { s.wantWrite = on }

// Cork implements resp.Socket: what is written in one turn leaves together anyway.
func (s *pipe) Cork(bool) {}

// CloseWrite implements resp.Socket. The other end does not write any more either once it has read all.
func (s *pipe) CloseWrite() error {
	s.of.put(s, pipeEnd, 0, nil)
	return nil
}

// Close implements resp.Socket.
func (s *pipe) Close() error {
	if !s.closed {
		s.closed = true
		delete(s.of.all, s.pipeID)
		if !s.ended {
			s.of.put(s, pipeEnd, 0, nil)
		}
	}
	return nil
}

// RemoteAddr implements resp.Socket.
func (s *pipe) RemoteAddr() string { return "" }

// LocalAddr implements resp.Socket.
func (s *pipe) LocalAddr() string { return "" }

// SetKeepAlive implements resp.Socket: links look after themselves.
func (s *pipe) SetKeepAlive(int) error { return nil }
