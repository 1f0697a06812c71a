package health

import (
	"fmt"
	"strings"
	"testing"
)

func judgeLines(t *testing.T, lines ...string) (Report, []Node) {
	t.Helper()
	nodes, err := Read(reply(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return Judge(nodes), nodes
}

func TestStatusNamesTheStandInAndCountsItsVote(t *testing.T) {
	r, nodes := judgeLines(t, up, up, down+"voter=0 joins=1", up+"stands_in_for=id3")

	if nodes[3].VotesOf != "fox3" || r.MayFail != 1 || r.Level != Warning {
		t.Errorf("fox4 stands in for %q, %d may fail, and the level is %v", nodes[3].VotesOf, r.MayFail, r.Level)
	}
	for _, want := range []string{"fox4 stands in for fox3", "RAFT SERVER REMOVE id3"} {
		if got := fmt.Sprint(r.Troubles); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q", got, want)
		}
	}
}

func TestStatusSaysWhatCanPreventALoan(t *testing.T) {
	const reasons = "would give its zone a majority."
	if r, _ := judgeLines(t, up, up, down, up+"voter=0"); !strings.Contains(r.Troubles[0].Detail, reasons) {
		t.Errorf("with a learner, the detail is %q", r.Troubles[0].Detail)
	}
	if r, _ := judgeLines(t, up, up, down); strings.Contains(r.Troubles[0].Detail, reasons) {
		t.Errorf("without a learner, the detail is %q", r.Troubles[0].Detail)
	}
}

// The asked node, fox1, was away when its vote went to a fourth node, and does not even list that node.
func TestQuorumIsJudgedByTheNewestVoters(t *testing.T) {
	const leaderless = "state=up serving_reads=no-leader serving_writes=no-leader raft_group_1=term=2,leader=0,"
	r, _ := judgeLines(t, leaderless+"commit=90,voters=1+2+3,leaderless=5",
		leaderless+"commit=100,voters=2+3+4,leaderless=9", down)

	if want := "1 of 3 up, a quorum needs 2"; r.Votes != want || r.Troubles[0].Kind != "no-majority" {
		t.Errorf("got %q and %+v, want %q and a lost quorum", r.Votes, r.Troubles, want)
	}
}
