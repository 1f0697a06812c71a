package health

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

func TestLossesAndConflictsAreReported(t *testing.T) {
	for _, c := range []struct {
		lines []string
		has   string // expected substrings, separated by |
	}{
		{[]string{up, up + "losses=recovery:1:1700000000000~empty-restart:1:1700000060000", up},
			"but the data was lost in an empty restart|At 2023-11-14 22:13:20 UTC, an operator recovered the cluster|" +
				"At 2023-11-14 22:14:20 UTC, no member had any data|-h fox2.example.org RAFT ACKNOWLEDGE"},
		{[]string{up + "losses=unsynced:2:0", up, up}, "lost with the power|shard 2 continued"},
		{[]string{up + "losses=of-a-later-version:1:0", up, up}, "may have been lost|the cluster lost data"},
		{[]string{up + "recovery_rivals=fox2.example.org:6379", down, up + "recovery_declined=1 raft_applied_index=9"},
			"choose one side|fox2 and fox3 have acknowledged|recovered data, stop fox2 and fox3.|data of the old members, " +
				"stop the nodes that have the recovered data until fox3|foxtail recover DIR"},
		{[]string{up, up + "recovery_declined=1 fork_own=40 fork_other=41"},
			`foxtail log "${DIR:?}" --after 40|foxtail log --from "${RECOVERED_NODE:?}" --after 41`},
		{[]string{up, up, up + "recovery_contested=fox1.example.org:6379"},
			"fox3 was recovered beside a running quorum|data of the quorum, stop fox3.|--join fox1.example.org:6379|" +
				"stop the other nodes of its shard until fox3 is recovered again"},
	} {
		text := said(t, Reader{}, c.lines...)
		for part := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%q is not in: %s", part, text)
			}
		}
	}
}

func TestConflictIsNotReportedAsABrokenNetwork(t *testing.T) {
	rival := leaderless + "voter=0 recovery_declined=1 unreached=fox1.example.org:6379,fox2.example.org:6379"
	r, _ := judgeLines(t, up, up, up, rival)
	if len(r.Troubles) != 1 || r.Troubles[0].Kind != "recovery-conflict" {
		t.Errorf("the findings are %+v, want only the conflict", r.Troubles)
	}
}

// A recovered node that stands by dials nobody. The operator must not be told to repair or remove the running members,
// or to acknowledge a loss before the choice.
func TestContestedRecoveryIsTheOnlyFinding(t *testing.T) {
	const undialled = down + "voter=0 trouble=this~node~dials~no~member trouble_cause=other\n"
	nodes, err := Read(reply(undialled + undialled + leaderless +
		"recovery_contested=fox1.example.org:6379 losses=recovery:1:1700000000000"))
	if err != nil {
		t.Fatal(err)
	}
	if r := Judge(nodes); r.Level != Failure || len(r.Troubles) != 1 || r.Troubles[0].Kind != "recovery-conflict" {
		t.Errorf("the report is %+v, want a failure with only the conflict", r)
	}
}

// The operator has stopped the recovered node in order to keep the old data, so the old members deliberately wait
// without a leader. That must not be reported as a failed election.
func TestMembersWaitingAfterARecoveryAreNotAFailedElection(t *testing.T) {
	waiting := report.Own{Rival: report.Rival{HasDeclined: true}, LeaderSeconds: report.Some[int64](60)}
	v := newView([]Node{
		{Name: "fox1", State: Down, Voter: true},
		{Name: "fox2", State: Up, Voter: true, Own: waiting},
		{Name: "fox3", State: Up, Voter: true, Own: waiting},
	}, nil)
	if found := noLeader(&v); len(found) != 0 {
		t.Errorf("the findings are %+v, want none", found)
	}
}

// After a recovery, the first returning node is promoted to voter only together with the second one.
func TestPromotionWaitsForALostMember(t *testing.T) {
	v := newView([]Node{
		{Name: "fox1", State: Up, Voter: true},
		{Name: "fox2", State: Up, Joins: true},
		{Name: "fox3", State: Down},
	}, nil)
	if found := joining(&v); len(found) != 1 || !strings.Contains(found[0].Detail, "until fox3 is back") {
		t.Errorf("the findings are %+v, want one that names fox3 as the reason", found)
	}
}

func TestLostCommandsAreListedOnce(t *testing.T) {
	const aside = up + "aside_dir=/history aside_kept=5 aside_last="
	got := actionsOf(judged(t, aside+"9", aside+"9", aside+"5"))
	if want := "set-aside: inspect delete-files delete-files delete-files;"; got != want {
		t.Errorf("the steps are %q, want %q", got, want)
	}
}

func TestInMemorySideOfAConflictIsNotStoppedForAList(t *testing.T) {
	r := judged(t, up, up+"recovery_declined=1 fork_own=40 fork_other=41 aof_enabled=0")
	if first := r.Troubles[0].Steps[0]; first.Action != RejoinNode {
		t.Errorf("the first step is %+v, want the choice of a side", first)
	}
}
