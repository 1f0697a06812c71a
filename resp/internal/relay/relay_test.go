package relay

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"
)

// network simulates the links between nodes. A link drops all frames while it is cut.
type network struct {
	t       *testing.T
	now     time.Duration
	nodes   []*node
	cut     map[[2]uint64]bool
	pending []func()
	starts  uint64
}

type node struct {
	*Relay
	net    *network
	born   time.Duration
	since  time.Duration
	drift  float64 // the drift of the node's clock
	got    []string
	missed Class
}

func newNetwork(t *testing.T) *network {
	w := &network{t: t, nodes: make([]*node, 3), cut: map[[2]uint64]bool{}}
	for number := range uint64(3) {
		w.start(number + 1)
	}
	return w
}

// start replaces a node with a new process, which immediately has a subscriber.
func (w *network) start(number uint64) *node {
	w.starts++
	n := &node{net: w, born: w.now}
	n.Relay = New(n, nil, 2*w.starts)
	n.Node = number
	w.nodes[number-1] = n
	return n
}

func (n *node) Now() time.Duration {
	return time.Duration(float64(n.net.now-n.born) * (1 + n.drift))
}

func (n *node) Subscribed() (time.Duration, bool) { return n.since, true }
func (n *node) Deliver(m []byte)                  { n.got = append(n.got, string(m[:min(len(m), 8)])) }
func (n *node) Missed(class Class)                { n.missed = max(n.missed, class) }

func (n *node) Broadcast(frame []byte) {
	for _, to := range n.net.nodes {
		if to.Node != n.Node {
			n.SendTo(to.Node, frame)
		}
	}
}

func (n *node) SendTo(to uint64, frame []byte) bool {
	w := n.net
	if w.cut[[2]uint64{min(n.Node, to), max(n.Node, to)}] {
		return false
	}
	frame = bytes.Clone(frame)
	w.pending = append(w.pending, func() {
		if err := w.nodes[to-1].Receive(frame); err != nil {
			w.t.Error(err)
		}
	})
	return true
}

func (n *node) publish(texts ...string) {
	for _, text := range texts {
		n.Own.Add(0, Any, []byte(text))
	}
	n.Own.Flush()
	n.net.run(0)
}

func (w *network) run(ticks int) {
	for ; ticks >= 0; ticks-- {
		for ; len(w.pending) > 0; w.pending = w.pending[1:] {
			w.pending[0]()
		}
		if ticks > 0 {
			w.now += TickPeriod
			for _, n := range w.nodes {
				n.Tick()
			}
		}
	}
}

func (w *network) isolate(number uint64, on bool) {
	for _, o := range w.nodes {
		w.cut[[2]uint64{min(number, o.Node), max(number, o.Node)}] = on
	}
}

func (n *node) expect(missed Class, got ...string) {
	n.net.t.Helper()
	if n.missed != missed || !slices.Equal(n.got, got) {
		n.net.t.Errorf("node %d got %q and missed class %d, want %q and %d", n.Node, n.got, n.missed, got, missed)
	}
}

func TestBriefDisconnectLosesNoMessages(t *testing.T) {
	w := newNetwork(t)
	a, c := w.nodes[0], w.nodes[2]
	a.publish("1")
	w.isolate(3, true)
	a.publish("2", "3")
	w.run(40)
	w.isolate(3, false)
	a.publish("4")
	c.expect(None, "1", "2", "3", "4")
	w.isolate(3, true)
	a.publish("last")
	w.isolate(3, false)
	w.run(2 * PatienceTicks)
	c.expect(None, "1", "2", "3", "4", "last")
}

func TestCutBeyondTheBacklogIsAGap(t *testing.T) {
	w := newNetwork(t)
	a, c := w.nodes[0], w.nodes[2]
	w.isolate(3, true)
	for range 20 {
		a.publish(strings.Repeat("x", 1<<20))
	}
	if copied := w.nodes[1].streams[a.process].size; a.Own.size > originBytesMax || copied > copyBytesMax {
		t.Errorf("the backlogs have %d and %d bytes", a.Own.size, copied)
	}
	w.isolate(3, false)
	a.publish("end")
	if c.missed != Any || c.got[len(c.got)-1] != "end" {
		t.Errorf("missed class %d, got %q", c.missed, c.got)
	}
	w.run(int(backlogAgeMax/TickPeriod) + 1)
	if a.Own.size != 0 {
		t.Errorf("%d bytes stay in an idle backlog", a.Own.size)
	}
}

func TestPartialPartition(t *testing.T) {
	w := newNetwork(t)
	a, c := w.nodes[0], w.nodes[2]
	a.publish("1")
	w.cut[[2]uint64{1, 3}] = true
	a.publish("2")
	w.run(2 * PatienceTicks)
	c.expect(None, "1", "2")
	a.publish(strings.Repeat("x", copyBytesMax))
	w.run(PatienceTicks + 2*announceTicks)
	c.expect(Any, "1", "2")
}

func TestRestartIsNoGap(t *testing.T) {
	w := newNetwork(t)
	w.nodes[0].publish("old")
	w.isolate(1, true)
	w.run(2 * PatienceTicks)
	w.start(1).publish("early") // The node publishes before its links are up.
	w.isolate(1, false)
	w.run(2 * PatienceTicks)
	w.nodes[2].expect(None, "old", "early")

	w.isolate(3, true)
	c := w.start(3)
	w.nodes[0].publish("new")
	w.isolate(3, false)
	w.run(2 * PatienceTicks)
	c.expect(None, "new")
}

func TestShardStream(t *testing.T) {
	w := newNetwork(t)
	a, b, c := w.nodes[0], w.nodes[1], w.nodes[2]
	apply := func(n *node, index uint64, texts ...string) {
		n.SetShard(2)
		for _, text := range texts {
			n.Shard.Add(index, Events, []byte(text))
		}
		n.Shard.Advance(index)
		w.run(0)
	}
	c.SetShard(1)
	apply(a, 4)
	apply(b, 4)
	a.Shard.Lead(1, 5)
	apply(a, 5, "5a", "5b")
	a.Shard.Follow()
	apply(b, 5, "5a", "5b")
	apply(b, 6, "6") // The previous leader never applied this entry.
	b.Shard.Lead(2, 7)
	w.run(0)
	c.expect(None, "5a", "5b", "6")

	b.Shard.Follow()
	a.Shard.Lead(3, 7)
	apply(a, 6, "6")
	apply(a, 7, "7")
	c.expect(None, "5a", "5b", "6", "7")

	a.Shard.Lose(8, Events, 3)
	w.run(0)
	c.expect(Events, "5a", "5b", "6", "7")

	c.got = nil
	a.Shard.Skip(20)
	apply(a, 21, "21")
	c.expect(Any, "21")

	c.got = nil
	c.missed = None
	a.Shard.Follow()
	b.Shard.Lead(4, 7) // The shard is recovered from this node.
	apply(b, 8, "8")
	c.expect(Any, "8")
}

func TestMessageJustAfterSubscriptionIsResent(t *testing.T) {
	for _, drift := range []float64{-0.05, -0.0001, 0.0001, 0.05} {
		w := newNetwork(t)
		a, c := w.nodes[0], w.nodes[2]
		a.drift = drift
		w.isolate(3, true)
		a.publish("before")
		w.run(20)
		c.since = c.Now()
		a.publish("1")
		w.run(40)
		a.publish("2")
		w.isolate(3, false)
		w.run(2 * PatienceTicks)
		c.expect(None, "1", "2")
	}
}

func TestUnrecordedEntriesOfUnknownStream(t *testing.T) {
	for since, want := range map[time.Duration]Class{0: Any, 9 * time.Second: None} {
		w := newNetwork(t)
		a, c := w.nodes[0], w.nodes[2]
		a.SetShard(2)
		c.SetShard(1)
		w.run(20)
		a.Shard.Skip(20) // The only leader that node 3 knows has started from a snapshot.
		w.run(20)
		c.since = since
		a.Shard.Lead(1, 21)
		a.Shard.Add(21, Any, []byte("21"))
		a.Shard.Advance(21)
		w.run(2 * PatienceTicks)
		c.expect(want, "21")
	}
}

func TestTruncatedFrameIsResent(t *testing.T) {
	records := []byte{1, 1, '1', 1, 1, '2'}
	for missing := 1; missing <= len(records)+3; missing++ {
		w := newNetwork(t)
		a, c := w.nodes[0], w.nodes[2]
		w.isolate(3, true)
		a.publish("1", "2")
		f := a.Own.header()
		f.from = 0
		data := a.encode(&f, records)
		if err := c.Receive(data[:len(data)-missing]); err == nil {
			t.Errorf("a frame without its last %d bytes is accepted", missing)
		}
		w.isolate(3, false)
		w.run(2 * PatienceTicks)
		c.expect(None, "1", "2")
	}
}

func FuzzReceive(f *testing.F) {
	f.Add(append((&frame{node: 2, process: 9, stream: 9, to: 1, last: 1}).append(nil), 1, 1, 'x'))
	f.Add((&frame{kind: kindRequest, node: 2, process: 3, stream: 3}).append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newNetwork(t)
		a := w.nodes[0]
		a.publish("1")
		_ = a.Receive(data) // A bad frame may be refused, but must not disturb this node's own stream.
		w.pending = nil
		a.publish("2")
		w.nodes[1].expect(None, "1", "2")
	})
}
