package node

import (
	"testing"
	"time"
)

// One node has closed a pipe because its link broke, while the other node has noticed only a new link. Data for the
// closed pipe must get a reply that closes the sender's end too.
func TestDataForClosedPipeNotifiesSender(t *testing.T) {
	here, there := pipes{all: map[pipeID]*pipe{}}, pipes{all: map[pipeID]*pipe{}}
	s := here.add(pipeID{peer: 4, here: true, number: 7})
	here.put(s, pipeData, 2, []byte("hi"))
	there.receive(1, here.sending[0].data)
	if len(there.sending) == 0 {
		t.Fatal("the other node says nothing")
	}
	here.receive(4, there.sending[0].data)
	if !s.ended {
		t.Error("the pipe goes on")
	}
}

type owner struct{ closed bool }

func (o *owner) Readable() {}
func (o *owner) Writable() {}
func (o *owner) Closed()   { o.closed = true }

// One node opens a pipe after it has seen the link close, but before its peer has. The peer then closes all pipes of
// that node, and must tell the node so.
func TestPeerIsNotifiedOfClosedPipe(t *testing.T) {
	here, there := pipes{all: map[pipeID]*pipe{}}, pipes{all: map[pipeID]*pipe{}}
	s, o := here.add(pipeID{peer: 4, here: true, number: 7}), &owner{}
	there.add(pipeID{peer: 1, number: 7}).owner = o
	there.cut(1)
	if !o.closed || len(there.sending) == 0 {
		t.Fatalf("closed: %v; %d to send", o.closed, len(there.sending))
	}
	here.receive(4, there.sending[0].data)
	if !s.ended {
		t.Error("the pipe goes on")
	}
}

type reader struct {
	owner
	hasNews bool
}

func (r *reader) Readable() { r.hasNews = true }

func TestPipesWakeUp(t *testing.T) {
	l, r := newLone(t), &reader{}
	l.until("the pipes sleep", time.Second, func() bool { return l.pipes.isAsleep })
	if _, err := l.pipes.open(1, l.node.Number, []byte(`{"proto":2}`), r).Write([]byte("PING\r\n")); err != nil {
		t.Fatal(err)
	}
	l.until("there is a reply", time.Second, func() bool { return r.hasNews })
}
