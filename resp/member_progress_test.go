package resp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/health"
)

// The leader samples the progress of its followers every second. A follower that is always slightly behind is healthy,
// but one whose log does not advance is reported as behind.
func TestLeaderDetectsStalledFollower(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(1, false)
	for _, h := range l.nodes {
		h.rep.status.DiskFree = -1
	}
	leader := &l.nodes[0].rep.status.Groups[0]
	leader.Term = 3
	c := l.nodes[0].dial()
	for second := range uint64(8) {
		leader.Commit = 100 + 10*second
		for i := range leader.Members {
			leader.Members[i].Match = leader.Commit - 5
		}
		leader.Members[2].Match = 100
		l.advanceSeconds(1)
	}
	nodes := l.status(c)
	if r := health.Judge(nodes); r.MayFail != 0 || !strings.Contains(r.Headline, "10.0.0.3 is behind") ||
		!slices.Equal(r.Troubles[0].Nodes, []string{"id3"}) || r.Troubles[0].Seconds < 5 {
		t.Errorf("one stands still: %+v", r)
	}
	leader.Members[2].Match = leader.Commit - 5
	if r := health.Judge(l.status(c)); r.MayFail != 1 || len(r.Troubles) > 0 {
		t.Errorf("it has caught up: %+v", r)
	}
	leader.Term = 4 // A new leader has no history of the followers' progress.
	leader.Members[2].Match = 0
	if r := health.Judge(l.status(c)); r.MayFail != -1 || !r.IsPassing {
		t.Errorf("a new leader: %+v", r)
	}
}

func TestGroupRecordsWhenItLostItsLeader(t *testing.T) {
	h := memberProgress{}
	st := Status{Groups: []nodestatus.Group{{Group: 1}}}
	h.observe(&st, time.Second)
	h.observe(&st, 9*time.Second)
	if since := h.leaderlessSince[1]; since != time.Second {
		t.Errorf("it has no leader since %v", since)
	}
	st.Groups[0].Leader = 2
	h.observe(&st, 10*time.Second)
	if len(h.leaderlessSince) > 0 {
		t.Errorf("it has one: %v", h.leaderlessSince)
	}
}

// A follower with a constant, large lag keeps reaching old commit indexes. That must never make it appear caught up.
func TestSteadyLagIsAlwaysReported(t *testing.T) {
	for lag, least := range map[int64]int64{9: 8, 300: 100} { // A lag of minutes is measured less precisely.
		h := memberProgress{}
		st := Status{Groups: []nodestatus.Group{{Group: 1, Role: "leader", Members: []nodestatus.Member{{Number: 2}}}}}
		g := &st.Groups[0]
		for second := range int64(1000) {
			now := time.Duration(second) * time.Second
			g.Commit, g.Members[0].Match = uint64(second+lag), uint64(second)
			h.observe(&st, now)
			if got := h.behindSeconds(g, &g.Members[0], now); second > lag && (got < least || got > lag) {
				t.Fatalf("a lag of %d s is reported as %d s after %d s", lag, got, second)
			}
		}
	}
}

func TestStatusOfASilentMemberHasItsLastAnnouncement(t *testing.T) {
	for want, announced := range map[string]nodestatus.Serving{
		"behind": {Reads: "behind", Writes: "behind", Unavailable: true},
		"":       {Writes: "memory-full"},
	} {
		m := mergeStatus(&nodestatus.Group{}, &nodestatus.Member{ID: "id2", Active: true, Serving: announced}, nil)
		if got := string(m.Unavailable); got != want {
			t.Errorf("after %+v, the member is unavailable for %q, want %q", announced, got, want)
		}
	}
}
