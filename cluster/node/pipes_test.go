package node

import (
	"testing"
	"time"
)

// One node has closed a pipe because its link broke, while the other node has noticed only a new link. Data for the
// closed pipe must get a reply that closes the sender's end too.
func TestDataForClosedPipeNotifiesSender(t *testing.T) {
	here, there := newPipes(nil, pipeWindow), newPipes(nil, pipeWindow)
	s := here.add(pipeID{peer: 4, isOpenedLocally: true, number: 7})
	here.queueRecord(s, pipeData, 2, []byte("hi"))
	there.receive(1, here.outgoing[0].data)
	if len(there.outgoing) == 0 {
		t.Fatal("the other node says nothing")
	}
	here.receive(4, there.outgoing[0].data)
	if !s.hasPeerClosed {
		t.Error("the pipe goes on")
	}
}

type closeRecorder struct{ closed bool }

func (o *closeRecorder) Readable() {}
func (o *closeRecorder) Writable() {}
func (o *closeRecorder) Closed()   { o.closed = true }

// One node opens a pipe after it has seen the link close, but before its peer has. The peer then closes all pipes of
// that node, and must tell the node so.
func TestPeerIsNotifiedOfClosedPipe(t *testing.T) {
	here, there := newPipes(nil, pipeWindow), newPipes(nil, pipeWindow)
	s, o := here.add(pipeID{peer: 4, isOpenedLocally: true, number: 7}), &closeRecorder{}
	there.add(pipeID{peer: 1, number: 7}).owner = o
	there.closeAllTo(1)
	if !o.closed || len(there.outgoing) == 0 {
		t.Fatalf("closed: %v; %d to send", o.closed, len(there.outgoing))
	}
	here.receive(4, there.outgoing[0].data)
	if !s.hasPeerClosed {
		t.Error("the pipe goes on")
	}
}

type readableRecorder struct {
	closeRecorder
	isReadable bool
}

func (r *readableRecorder) Readable() { r.isReadable = true }

func TestPipesWakeUp(t *testing.T) {
	l, r := newSingleNode(t), &readableRecorder{}
	l.until("the pipes sleep", time.Second, func() bool { return l.pipes.isAsleep })
	if _, err := l.pipes.open(1, l.node.Number, []byte(`{"proto":2}`), r).Write([]byte("PING\r\n")); err != nil {
		t.Fatal(err)
	}
	l.until("there is a reply", time.Second, func() bool { return r.isReadable })
}
