package resp

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// setMembers gives all nodes the same member list and leader. If lastDown is true, the last member is marked as down.
func (l *linkedNodes) setMembers(leader uint64, lastDown bool) {
	for i, h := range l.nodes {
		st := &h.rep.status
		g := &st.Groups[0]
		st.NodeID = fmt.Sprint("id", i+1)
		g.Leader = leader
		g.Role = "follower"
		g.Members = nil
		if st.Number == leader {
			g.Role = "leader"
		}
		for j := range l.nodes {
			g.Members = append(g.Members, nodestatus.Member{
				ID: fmt.Sprint("id", j+1), Number: uint64(j + 1), Host: fmt.Sprint("10.0.0.", j+1), Port: 6379,
				Voter: true, Active: !lastDown || j < len(l.nodes)-1, Lag: uint64(10 * j),
			})
		}
	}
}

func (l *linkedNodes) status(c *testConn, options ...string) []health.Node {
	c.h.t.Helper()
	text := c.do(append([]string{"RAFT", "STATUS"}, options...)...)
	l.deliver()
	if text == "" { // The reply had to wait for the other nodes.
		text = c.takeOutput()
	}
	v, err := client.ReadReply(bufio.NewReader(strings.NewReader(text)), 0)
	if err != nil {
		c.h.t.Fatal(err)
	}
	nodes, err := health.Read(v)
	if err != nil {
		c.h.t.Fatal(err)
	}
	return nodes
}

func TestRaftStatusReportsHungAndDownNodes(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	c := l.nodes[0].dial()
	c.do("SET", "a", "1")
	nodes := l.status(c)
	for i, n := range nodes {
		role := []string{"follower", "leader", "follower"}[i]
		if n.Address != fmt.Sprintf("10.0.0.%d:6379", i+1) || n.State != health.Up || n.Role != role || !n.Voter ||
			n.FoxtailVersion != "0.0.0-test" || len(n.Unreached) > 0 {
			t.Errorf("node %d: %+v", i+1, n)
		}
	}
	if len(nodes) != 3 || !nodes[0].Lag.Is(0) || !nodes[1].Lag.Is(0) || !nodes[2].Lag.Is(20) ||
		nodes[0].Keys != 1 || nodes[0].ConnectedClients != 1 || nodes[1].ConnectedClients != 0 {
		t.Errorf("got %+v", nodes)
	}

	// The last node hangs: its peer connection stays open, but it does not answer. Later the connection closes too.
	c.expectPending("RAFT", "STATUS")
	l.inFlight = l.inFlight[:1]
	l.deliver()
	l.nodes[0].now.Mono += 2 * peerReplyTimeout
	l.nodes[0].turn(c)
	if got := c.takeOutput(); strings.Count(got, "$5\r\nstate\r\n$2\r\nup\r\n") != 2 ||
		strings.Count(got, "silent") != 1 {
		t.Errorf("one node hangs: %q", got)
	}
	l.setMembers(2, true)
	l.nodes[0].srv.Lost(3)
	l.nodes[1].srv.Lost(3)
	if nodes = l.status(c); nodes[2].State != health.Down || !nodes[2].Lag.Is(20) ||
		!slices.Equal(nodes[0].Unreached, []string{"10.0.0.3:6379"}) {
		t.Errorf("one node is down: %+v", nodes)
	}

	// A node that another node can still reach is reported as silent, not as down.
	l.nodes[1].rep.status.Groups[0].Members[2].Active = true
	if nodes = l.status(c); nodes[2].State != health.Silent {
		t.Errorf("one link is down: %+v", nodes[2])
	}
}

// A starting node has no member list yet, but must still report its own status.
func TestRaftStatusWithoutCluster(t *testing.T) {
	l := newLinkedNodes(t, 1)
	l.nodes[0].rep.status.Groups = nil
	l.nodes[0].now.Mono += time.Second
	if nodes := l.status(l.nodes[0].dial()); len(nodes) != 1 || nodes[0].State != health.Up ||
		nodes[0].FoxtailVersion == "" {
		t.Errorf("got %+v", nodes)
	}
}

// history sends RAFT HISTORY, which queries all nodes, and returns the samples and the events of the reply.
func (l *linkedNodes) history(c *testConn, words ...string) (samples, events []client.Value) {
	c.h.t.Helper()
	v, err := client.ReadReply(bufio.NewReader(strings.NewReader(l.ask(c,
		append([]string{"RAFT", "HISTORY"}, words...)...))), 0)
	if err != nil || len(v.Elems) != 4 {
		c.h.t.Fatalf("got %+v, %v", v, err)
	}
	return v.Elems[1].Elems, v.Elems[3].Elems
}

// advanceSeconds advances the clocks of all nodes one second at a time, and delivers their messages.
func (l *linkedNodes) advanceSeconds(seconds int) {
	for range seconds {
		for _, h := range l.nodes {
			h.now.Mono += time.Second
			h.now.UnixMs += 1000
		}
		l.deliver()
	}
}

func TestRaftHistoryRecordsSamplesAndEvents(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	a, b := l.nodes[0].dial(), l.nodes[1].dial()
	l.advanceSeconds(15)
	before := len(onlySamples(l.history(a)))
	for range 3 {
		a.do("SET", "k", "v")
		b.do("GET", "k")
	}
	b.do("NOSUCH")
	l.advanceSeconds(10)
	samples, events := l.history(a)
	if len(samples) != before+1 || len(events) != 0 {
		t.Fatalf("after ten seconds: %+v, %+v", samples[before:], events)
	}
	s := samples[before].Elems
	if at := s[0].Int; at%10 != 0 || s[1].Int < 6 || s[2].Int != 3 || s[3].Int != 1 || s[5].Int != 2 {
		t.Errorf("got %+v", s)
	}
	if got, _ := l.history(a, fmt.Sprint(s[0].Int)); len(got) != 1 {
		t.Errorf("since the last sample: %+v", got)
	}

	// Both remaining nodes notice that the third is down, but the history must show one event. The same holds when the
	// node returns.
	l.setMembers(2, true)
	l.nodes[0].srv.Lost(3)
	l.nodes[1].srv.Lost(3)
	l.advanceSeconds(20)
	down := l.status(a)[2].DownSeconds.Value
	l.setMembers(1, false)
	for _, h := range l.nodes {
		h.rep.status.Groups[0].Term++
	}
	l.advanceSeconds(2)
	_, events = l.history(a)
	var got []string
	for _, e := range events {
		got = append(got, e.Elems[1].Str+" "+e.Elems[2].Str)
	}
	if want := "down id3, back id3, leader id1"; strings.Join(got, ", ") != want || down < 18 || down > 20 {
		t.Errorf("%q, down for %d s; want %s", got, down, want)
	}
	a.expect("-ERR RAFT HISTORY takes a Unix time in seconds\r\n", "RAFT", "HISTORY", "x")
}

// While RAFT HISTORY waits for the other nodes, other clients reuse the buffer that held its arguments. The reply must
// not depend on that buffer.
func TestRaftHistoryKeepsOwnSamplesWhileOthersSend(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	asker, other := l.nodes[0].dial(), l.nodes[0].dial()
	other.do("SET", "k", "v")
	l.advanceSeconds(25)
	want := l.ask(asker, "RAFT", "HISTORY", "0")

	asker.expectPending("RAFT", "HISTORY", "0")
	other.do("ECHO", strings.Repeat("x", 100))
	l.deliver()

	if got := asker.takeOutput(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func onlySamples(samples, _ []client.Value) []client.Value { return samples }

// The measured wait of a request includes the time until its entry is applied, and the time spent in CLIENT PAUSE.
func TestWaitTimeIncludesCommitAndClientPause(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	c.send("SET", "k", "v")
	c.send("PING")
	h.turn(c)
	h.now.Mono += 40 * time.Millisecond
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c)
	if w := &h.srv.meter.replyLatencies; w.Total != 2 || w.Sum != 80*time.Millisecond {
		t.Errorf("%d replies in %v", w.Total, w.Sum)
	}
	h.rep.completesAtOnce = true
	d := h.dial()
	d.do("CLIENT", "PAUSE", "50")
	before := h.srv.meter.replyLatencies
	c.send("SET", "k", "v")
	h.turn(c)
	h.now.Mono += 60 * time.Millisecond
	h.runUntilIdle(c)
	if w := &h.srv.meter.replyLatencies; w.Total != before.Total+1 || w.Sum-before.Sum != 60*time.Millisecond {
		t.Errorf("%d replies in %v", w.Total-before.Total, w.Sum-before.Sum)
	}
	own := h.dial()
	own.ServePage()
	own.do("PING")
	d.do("BLPOP", "none", "0")
	if total := h.srv.meter.replyLatencies.Total; total != before.Total+1 {
		t.Errorf("a blocked client, or the node's own page, was counted: %d", total)
	}
}

// A vote in the metadata group gives a shard no fault tolerance, so the status must not announce a stand-in for it.
func TestOnlyAStandInOfTheShardIsReported(t *testing.T) {
	standIn, plain := []nodestatus.Member{{Number: 1, StandsInFor: "absent"}}, []nodestatus.Member{{Number: 1}}
	for want, groups := range map[string][]nodestatus.Group{
		"":       {{Group: 0, Members: standIn}, {Group: 2, Members: plain}},
		"absent": {{Group: 0, Members: plain}, {Group: 2, Members: standIn}},
	} {
		var r report.Node
		(&Status{Number: 1, Groups: groups}).reportRaft(&r)
		if got := strings.Join(r.StandsInFor, " "); got != want {
			t.Errorf("the node stands in for %q, want %q", got, want)
		}
	}
}

func TestRaftStatusOmitsALagThatTheLeaderDoesNotKnow(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, true)
	l.nodes[1].rep.status.Groups[0].Members[2].IsLagUnknown = true
	if nodes := l.status(l.nodes[0].dial()); !nodes[0].Lag.Is(0) || nodes[2].Lag.IsSet {
		t.Errorf("the lags are %#v and %#v, want 0 and none", nodes[0].Lag, nodes[2].Lag)
	}
}

func TestRaftStatusDoesNotCountTheConsoleAsAClient(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	closed, console := l.nodes[0].dial(), l.nodes[0].dial()
	closed.ServePage()
	console.ServePage()
	closed.Closed()
	if clients := l.status(console)[0].ConnectedClients; clients != 0 {
		t.Errorf("the idle node has %d clients", clients)
	}
}

// A node that learns of its removal from a peer still has its old list of members.
func TestRemovedNodeListsNoMembers(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	l.nodes[0].rep.status.Groups[0].Role = "removed"
	if nodes := l.status(l.nodes[0].dial()); len(nodes) != 1 || nodes[0].ID != "id1" {
		t.Errorf("the removed node lists %+v", nodes)
	}
}

func TestRaftHistoryHasLeadersOfLessThanASecond(t *testing.T) {
	l := newLinkedNodes(t, 3)
	c := l.nodes[0].dial()
	for term, leader := range []uint64{1, 2, 3, 2} {
		l.setMembers(leader, false)
		for _, h := range l.nodes {
			h.rep.status.Groups[0].Term = uint64(term + 1)
			h.turn()
		}
	}
	var got []string
	_, events := l.history(c)
	for _, e := range events {
		got = append(got, e.Elems[1].Str+" "+e.Elems[2].Str)
	}
	if want := "leader id2, leader id3, leader id2"; strings.Join(got, ", ") != want {
		t.Errorf("the events are %q, want %s", got, want)
	}
}
