package sim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// A follower is removed while the other follower is cut off, so the removed node keeps its vote and has the longer
// log. When the leader dies, the two followers are a quorum.
func TestLeavingVoterCompletesAQuorum(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, removed, other := s.voters(1)
		s.cutOff(other)
		s.runFor(3 * time.Second)
		var result error
		isDone := false
		leader.post(func() {
			leader.node.RemoveMember(removed.stats.NodeID, func(err error) { result, isDone = err, true })
		})
		s.until("a reply to the removal", healLimit, func() bool { return isDone })
		if !errors.Is(result, cluster.ErrStillVotes) {
			s.failf("C32: the removal of a voter that the quorum needs ends with %v", result)
		}
		s.connect(leader).expect(history.OK, "SET", "key", "value")
		leader.crash(false)
		s.faults.release()
		s.requireService(removed, other)
	})
}

// An empty node replaces a member, and receives the data slowly. The status must report the replacement, and no other
// problem.
func TestStatusDuringAReplacement(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, replaced, _ := s.voters(1)
		s.connect(leader).fill()
		replaced.wipe()
		s.faults.slowLinks(replaced, time.Millisecond, 8<<10)
		expected, seen := []string{"leaving", "joining", "loading", "behind"}, 0
		listsBoth := func() bool { return len(leader.of(1).Members) == 4 }
		s.until("the leader reaches the node", settleLimit, listsBoth)
		for s.runFor(time.Second); listsBoth() && seen < 10; s.runFor(200 * time.Millisecond) {
			said, nodes := s.judge(leader)
			s.checkFindings(leader, said, nodes)
			for _, trouble := range said.Troubles {
				if !slices.Contains(expected, string(trouble.Kind)) {
					s.failf("C33: during a replacement, the status reports %+v", trouble)
				}
				if trouble.Kind == "leaving" {
					seen++
				}
			}
		}
		if seen == 0 {
			s.failf("C33: the status has not reported the leaving member")
		}
	})
}

// One follower cannot send to the other, so they could not elect a leader. The leader must therefore not stop, whether
// an operator asks for permission or a signal arrives.
func TestNoStopUnlessTheOtherVotersAreConnected(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, a, b := s.voters(1)
		s.faults.cutPaths(a, false, true, b)
		s.runFor(3 * time.Second)
		var request, signal error
		ask := func() {
			leader.post(func() { request, signal = leader.node.Serving().AskToStop(false), leader.node.Serving().StopObstacle() })
			s.runFor(100 * time.Millisecond)
		}
		for range 30 {
			ask()
			if request == nil || signal == nil {
				s.failf("C27: the leader may stop without a connected rest: %v after a request, %v after a signal", request, signal)
			}
		}
		s.faults.release()
		for end := s.now + healLimit; request != nil || signal != nil; ask() {
			if s.now > end {
				s.failf("C27: the leader may not stop: %v after a request, %v after a signal", request, signal)
			}
		}
	})
}
