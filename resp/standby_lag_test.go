package resp

import (
	"maps"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// A standby stops after ten seconds of writes, and a follower is elected ten seconds later.
func TestAgeOfMissingWritesSurvivesAnElection(t *testing.T) {
	g := &nodestatus.Group{Role: "follower", Members: []nodestatus.Member{
		{Number: 1, ID: "id1", Site: "main"},
		{Number: 2, ID: "id2", Site: "west", IsStandby: true, IsLagUnknown: true},
	}}
	var lags standbyLags
	var now time.Duration
	for second := range 30 {
		now = time.Duration(second) * time.Second
		g.Commit += 10
		g.Members[1].Active = second < 10
		if second == 20 {
			if got := lags.infoFields(g, now); got != nil {
				t.Errorf("a follower reports %v", got)
			}
			g.Role = "leader"
		}
		lags.observe(g, now)
	}

	want := map[string]int64{"id2": 19}
	if got := lags.secondsByID(g, now); !maps.Equal(got, want) {
		t.Errorf("the status has %v, want %v", got, want)
	}
	if got := lags.infoFields(g, now); len(got) != 1 || got[0].text() != "19" {
		t.Errorf("INFO has %v, want 19 seconds", got)
	}

	g.Members = append(g.Members, nodestatus.Member{Number: 3, Site: "west", IsStandby: true, Match: g.Commit})
	lags.observe(g, now)
	if got := lags.infoFields(g, now); len(got) != 1 || got[0].text() != "0" {
		t.Errorf("beside a current standby of the same site, INFO has %v, want 0 seconds", got)
	}
}
