package news

import (
	"fmt"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/internal/pubsub"
)

// network simulates three nodes. Node 0 has the subscriptions, and announces them to the other two.
type network struct {
	t      *testing.T
	nodes  []*node
	client *pubsub.Client
	now    time.Duration
}

type node struct {
	Sender
	net   *network
	inbox [][]byte

	isPaused, isOlder, isBacklogged bool
}

func (n *node) Broadcast(message []byte) {
	for _, to := range n.net.nodes {
		if to != n {
			n.SendTo(to.Self(), message)
		}
	}
}

func (n *node) SendTo(number uint64, message []byte) bool {
	to := n.net.nodes[number]
	if !to.isBacklogged {
		to.inbox = append(to.inbox, message)
	}
	return !to.isBacklogged
}

func newNetwork(t *testing.T) *network {
	w := &network{t: t}
	for i := range uint64(3) {
		n := &node{net: w}
		n.Sender = Sender{Hub: new(pubsub.Hub), Others: new(pubsub.Others), Network: n, Patience: new(input.Patience),
			Headers: Headers{[]byte("n"), []byte("r")}, Self: func() uint64 { return i }, Wake: func() {}}
		n.Reached()
		w.nodes = append(w.nodes, n)
	}
	w.client = w.nodes[0].Hub.NewClient(nil)
	w.run(2, 0)
	return w
}

func (w *network) run(turns int, period time.Duration) {
	for range turns {
		w.now += period
		for _, n := range w.nodes {
			for ; !n.isPaused && len(n.inbox) > 0; n.inbox = n.inbox[1:] {
				var err error
				if m := n.inbox[0]; m[0] == 'n' {
					err = n.Learn(m[1:])
				} else if m[0] == 'r' && !n.isOlder {
					err = n.OnReceipt(m[1:])
				}
				if err != nil {
					w.t.Fatal(err)
				}
			}
			n.Turn(w.now)
		}
	}
}

// subscribe subscribes to the given number of channels. Each name is long enough to fill one flow-control window.
func (w *network) subscribe(channels int) {
	for i := range channels {
		w.client.Subscribe(pubsub.Channel, fmt.Append(make([]byte, windowBytes), i))
	}
}

// expect checks the numbers of channels that nodes 1 and 2 know.
func (w *network) expect(want ...int) {
	w.t.Helper()
	for i, n := range w.nodes[1:] {
		if got := All(pubsub.Channel).Topics(&n.Sender, nil, nil, false); got != want[i] {
			w.t.Fatalf("node %d knows %d channels, want %d", i+1, got, want[i])
		}
	}
}

func TestSlowPeerGetsOneWindowAndDelaysNoOtherPeer(t *testing.T) {
	w := newNetwork(t)
	slow := w.nodes[2]
	w.subscribe(1)
	w.run(2, 0)
	slow.isPaused = true
	w.subscribe(10)
	w.run(10, windowPeriod)
	w.expect(10, 1)
	if len(slow.inbox) != 2 {
		t.Fatalf("%d messages are in flight, want one window and its request", len(slow.inbox))
	}
	w.client.UnsubscribeAll()
	w.subscribe(3)
	slow.isPaused = false
	w.run(30, 0)
	w.expect(3, 3)
}

func TestPeerWithoutReceiptsIsPacedByTime(t *testing.T) {
	w := newNetwork(t)
	w.nodes[2].isOlder = true
	w.subscribe(10)
	w.run(10, 0)
	w.expect(10, 1)
	w.run(9, windowPeriod)
	w.expect(10, 10)
}

func TestNewsContinueAfterALostReceiptAndABackloggedLink(t *testing.T) {
	w := newNetwork(t)
	w.subscribe(10)
	w.run(2, 0)
	w.nodes[0].inbox = nil
	w.nodes[2].isBacklogged = true
	w.run(10, receiptTimeout)
	w.expect(10, 2)
	w.nodes[2].isBacklogged = false
	w.run(10, 0)
	w.expect(10, 10)
}

func TestPeerThatIsHeardLateGetsTheFullList(t *testing.T) {
	w := newNetwork(t)
	w.nodes[0].Others.Forget(2)
	w.subscribe(10)
	w.run(10, 0)
	w.expect(10, 1)
	w.nodes[2].Reached()
	w.run(12, 0)
	w.expect(10, 10)
}

func TestFullListReplacesAnOverlongQueue(t *testing.T) {
	w := newNetwork(t)
	w.nodes[2].isPaused = true
	for range queuedBytesMax / windowBytes * 2 / 3 {
		w.client.UnsubscribeAll()
		w.subscribe(1)
		w.run(2, 0)
		if n := w.nodes[0].peer(2).queuedBytes; n > queuedBytesMax {
			t.Fatalf("%d bytes are queued", n)
		}
	}
	w.nodes[2].isPaused = false
	w.subscribe(2)
	w.run(queuedBytesMax/windowBytes, 0)
	w.expect(2, 2)
}
