package health

import "testing"

// An overdue consistency check is only a notice, and must not change the exit code of foxtail status. A rolling upgrade
// waits for exit code 0, and would otherwise wait forever on a busy cache.
func TestOverdueCheckIsANoticeAfterADay(t *testing.T) {
	if r := judged(t, up+"raft_state_unfinished_seconds=86399", up, up); len(r.Troubles) != 0 {
		t.Errorf("before a day has passed, the status reports %+v", r.Troubles)
	}

	r := judged(t, up+"raft_state_unfinished_seconds=86400", up, up)
	if r.Level != Well || len(r.Troubles) != 1 || r.Troubles[0].Kind != "check-overdue" {
		t.Errorf("after a day, the level is %v, and the status reports %+v", r.Level, r.Troubles)
	}
}
