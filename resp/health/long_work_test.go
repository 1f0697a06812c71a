package health

import "testing"

func TestLongWorkIsANoticeWithItsProgress(t *testing.T) {
	for figures, want := range map[string]string{
		"done=1024,total=4096,unit=bytes,seconds=12": "25 % (1.0 KB of 4.0 KB) after 12 seconds.",
		"done=2048,total=0,unit=bytes,seconds=0":     "2.0 KB after 1 second.",
		"done=3,total=4,unit=keys,seconds=120,new=1": "75 % (3 of 4 keys) after 2 minutes.",
	} {
		r := judged(t, up+"work_0="+figures+",what=working", up, up)
		if r.Level != Well || len(r.Troubles) != 1 || r.Troubles[0].Detail != want {
			t.Errorf("%s: the level is %v, and the status reports %+v", figures, r.Level, r.Troubles)
		}
	}
}

func TestFollowerWithoutItsIndexesIsAWarning(t *testing.T) {
	r := judged(t, up, up+"awaits_indexes=1", up)
	if r.Level != Warning || len(r.Troubles) != 1 || r.Troubles[0].Kind != "indexing" {
		t.Errorf("the level is %v, and the status reports %+v", r.Level, r.Troubles)
	}
}

func TestNodeThatReadsItsFilesMayBeInACluster(t *testing.T) {
	for id, want := range map[string]string{"": "starting", "known": "not in a cluster yet"} {
		node := Node{ID: id, Name: "this node", State: Up, Loading: true}
		if got := Judge([]Node{node}).Votes; got != want {
			t.Errorf("with the ID %q, the votes are %q, want %q", id, got, want)
		}
	}
}

// A node that may have lost entries counts the voters only after its replay, so a recovery would be premature.
func TestReplayOfANodeThatMayHaveLostEntriesComesBeforeARecovery(t *testing.T) {
	intact := leaderless + "raft_group_1=term=1,leader=0,leaderless=9,voters=1+2+3"
	r := judged(t, intact+",lacks=1 work_0=done=1,total=9,unit=entries,what=replaying", intact, down)
	if f := r.Troubles[0]; f.Headline != "No leader is elected yet" || len(f.Steps) > 0 {
		t.Errorf("the status reports %+v, want a wait for the replay", f)
	}
}

func TestElectionThatWaitsForTheReplayIsNoNetworkFault(t *testing.T) {
	const replays = up + "raft_leader= work_0=done=1,total=9,unit=entries,what=replaying "
	for cause, want := range map[string]string{
		"loading":   "No leader is elected yet",
		"no-leader": "No leader can be elected",
	} {
		node := replays + fails(cause, cause)
		if r := judged(t, node, node, node); r.Troubles[0].Headline != want {
			t.Errorf("%s: the status reports %+v, want %q", cause, r.Troubles, want)
		}
	}
}

func TestStartOfTheOnlyVoterIsNoFailedElection(t *testing.T) {
	r := judged(t, up+"raft_leader= leader_seconds=5 "+fails("loading", "loading"))
	if len(r.Troubles) != 1 || r.Troubles[0].Kind != "loading" {
		t.Errorf("the status reports %+v", r.Troubles)
	}
}
