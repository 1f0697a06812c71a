package health

import (
	"fmt"
	"strings"
	"testing"
)

// Each case gives the status of three nodes, of which the first is the leader, and the number of failures that the
// cluster then tolerates.
func TestFaultToleranceReflectsNodeStates(t *testing.T) {
	const follows = "term=2,leader=1,commit=114,voters="
	const inStep = follows + "1:114:0+2:114:0+3:114:0"
	for name, c := range map[string]struct {
		group    string // the leader's report of the data group
		others   string // additional fields of the second node
		common   string // the leader's report of the metadata group; "" means the same as group
		mayFail  int
		headline string
		mentions string
	}{
		"all follow": {inStep, "", "", 1,
			available, "3 of 3 up, tolerates 1 failure"},
		"close behind": {follows + "1:114:0+2:100:2+3:114:0", "", "", 1,
			available, ""},
		"stuck": {follows + "1:114:0+2:12:40+3:114:0", "", "", 0,
			but + "fox2 is behind the leader", "fox2 lacks 102 committed entries."},
		"two are stuck": {follows + "1:114:0+2:12:40+3:12:40", "", "", -1,
			but + "fox2 and fox3 are behind the leader", "1 must catch up"},
		"hangs": {follows + "1:114:0+2:114:0:silent+3:114:0", "", "", 0,
			but + "fox2 is cut off from the leader, fox1", "in one direction"},
		"stuck in common": {inStep, "", "term=9,leader=1,commit=30,voters=1:30:0+2:9:9+3:30:0", 0,
			but + "fox2 is behind the leader", "fox2 lacks 21 committed"},
		"may have lost entries": {inStep, " raft_group_1=term=2,leader=1,commit=9,voters=1+2+3,lacks=1", "", 0,
			but + "fox2 may have lost the end of the log", "until it has caught up"},
		"its files are gone": {inStep, " aof_last_write_status=err data_dir_trouble=gone", "", 0,
			but + "fox2 has lost its files", "with --join"},
		"its disk is full": {inStep, " aof_last_write_status=err", "", 0,
			but + "the disk of fox2 is full", "2 of 3 up with a writable disk"},
		"old voters count, too": {follows + "1:114:0+2:114:0+3:114:0,leaving=1:114:0+2:114:0+7:100:0", "", "", 0,
			available, "no fault tolerance"},
		"a new leader": {follows + "1:114:0+2:0:1+3:114:0", "", "", -1,
			available, "The leader is new"},
		"a new leader, for long": {follows + "1:114:0+2:0:3+3:114:0", "", "", 0,
			but + "fox2 is behind the leader", ""},
		"an election": {"term=2,leader=0,commit=114,voters=1+2+3,leaderless=1", "", "", -1,
			available, "A leader is being elected"},
		"no leader in common": {inStep, "", "term=9,leader=0,commit=30,voters=1+2+3,leaderless=9", -1,
			but + "the metadata group has no leader", "raft_peer"},
		"the leader is silent": {"term=2,leader=3,commit=114,voters=1+2+3", "", "", -1,
			available + " on fox1 and fox2", "fox3 is the leader, and did not report"},
	} {
		t.Run(name, func(t *testing.T) {
			common := c.common
			if common == "" {
				common = c.group
			}
			third := up
			if strings.Contains(c.group, "leader=3") {
				third = "state=silent"
			}
			nodes, err := Read(reply(strings.Join([]string{up + "raft_group_0=" + common + " raft_group_1=" + c.group,
				up + "old" + c.others, third}, "\n")))
			if err != nil {
				t.Fatal(err)
			}
			r := Judge(nodes)
			if r.MayFail != c.mayFail || r.Headline != c.headline {
				t.Errorf("%d may fail, %q; want %d, %q", r.MayFail, r.Headline, c.mayFail, c.headline)
			}
			if text := fmt.Sprint(r.Votes, r.Detail, r.Troubles); !strings.Contains(text, c.mentions) {
				t.Errorf("%q lacks %q", text, c.mentions)
			}
		})
	}
}

// The tolerated failures must leave a quorum of healthy voters, in both configurations during a membership change. The
// result is -1 if the quorum is already lost.
func TestToleratedFailuresPreserveQuorum(t *testing.T) {
	for _, c := range []struct {
		voters, leaving string // one character for each voter: "." is healthy, "x" is behind
		want            int
	}{
		{".", "", 0}, {"x", "", -1}, {"..", "", 0}, {".x", "", -1}, {"...", "", 1}, {"..x", "", 0}, {"....", "", 1},
		{".....", "", 2}, {"...xx", "", 0}, {"..xxx", "", -1},
		{"...", ".", 0}, {"...", "x..", 0}, {"..x", "...", 0}, {"...", "xx.", -1},
	} {
		group := group{}
		for _, to := range []struct {
			list *[]voter
			text string
		}{{&group.voters, c.voters}, {&group.leaving, c.leaving}} {
			for _, letter := range to.text {
				*to.list = append(*to.list, voter{fault: map[rune]fault{'.': noFault, 'x': isBehind}[letter]})
			}
		}
		if got := group.faultTolerance(); got != c.want {
			t.Errorf("%q, before %q: %d may fail, want %d", c.voters, c.leaving, got, c.want)
		}
	}
}

func TestClockSkewIsReported(t *testing.T) {
	for fields, want := range map[string]string{
		"clocks_wrong_ms=3:7200000":   but + "the clock of fox3 is 2 hours ahead",
		"clocks_wrong_ms=2:-90000":    but + "the clock of fox2 is 2 minutes behind",
		"clocks_apart_ms=-61000":      but + "the clocks of the two nodes differ by 1 minute",
		"data_time_ahead_ms=90000000": but + "the cluster's time is 1 day ahead",
	} {
		nodes, err := Read(reply(up + fields + "\n" + up + "\n" + up))
		if err != nil {
			t.Fatal(err)
		}
		r := Judge(nodes)
		if r.Headline != want || len(r.Troubles) != 1 || !strings.Contains(fmt.Sprint(r.Troubles[0].Steps), "clock") {
			t.Errorf("%s: got %q, %+v", fields, r.Headline, r.Troubles)
		}
	}
}
