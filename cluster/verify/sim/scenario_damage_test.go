package sim

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Only the leader and one follower have an acknowledged write. Both crash, and that follower loses the end of its log.
// No leader may be elected until the former leader returns, because the write would be lost.
func TestWriteOnTwoNodesSurvivesOneTruncatedLog(t *testing.T) {
	tier.Medium(t)
	for _, how := range []damage{cutShort, zeroEnd} {
		play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
			leader, holder, behind := s.voters(1)
			s.runFor(time.Second)
			behind.crash(false)
			before := holder.lastSegment()
			s.connect(leader).expect(history.OK, "SET", "precious", "1")

			leader.crash(false)
			holder.crash(false)
			holder.damageFile(before.File, how, func(int64) int64 { return before.Used })
			if err := holder.tryDamagedStart(); err != nil {
				s.failf("the damaged node does not start: %v", err)
			}
			behind.start("join")
			s.runFor(5 * time.Second)
			if l := s.leader(1); l != nil {
				s.failf("node %d leads without the acknowledged write", l.i)
			}

			leader.start("join")
			s.until("all nodes have caught up", healLimit, s.settled)
			s.connect(holder).expect("2", "INCR", "precious")
			s.runFor(time.Second)
			if report, _ := s.judge(holder); len(report.Troubles) > 0 {
				s.failf("the status reports %+v", report.Troubles)
			}
		})
	}
}

// All nodes crash, and both followers lose the end of their logs. They are a majority, but must wait for the leader.
func TestWriteSurvivesTwoTruncatedLogs(t *testing.T) {
	tier.Medium(t)
	for _, how := range []damage{cutShort, zeroEnd} {
		play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
			leader, a, b := s.voters(1)
			s.runFor(time.Second)
			before := []wal.SegmentReport{a.lastSegment(), b.lastSegment()}
			s.connect(leader).expect(history.OK, "SET", "precious", "1")
			s.runFor(time.Second)

			for _, p := range s.faults.others() {
				p.crash(false)
			}
			for i, p := range []*proc{a, b} {
				p.damageFile(before[i].File, how, func(int64) int64 { return before[i].Used })
				if err := p.tryDamagedStart(); err != nil {
					s.failf("the damaged node does not start: %v", err)
				}
			}
			s.runFor(5 * time.Second)
			if l := s.leader(1); l != nil {
				s.failf("node %d leads without the acknowledged write", l.i)
			}

			leader.start("join")
			s.until("all nodes have caught up", healLimit, s.settled)
			s.connect(a).expect("2", "INCR", "precious")
		})
	}
}

// A cleanup job corrupts or deletes the snapshot files of all running nodes, and later all machines lose power. The
// data survives only if the nodes have noticed the damage and taken new snapshots in between.
func TestRunningNodesLoseTheirSnapshots(t *testing.T) {
	tier.Medium(t)
	for _, how := range []damage{deleteFile, cutShort, zeroEnd} {
		play(t, layout{mode: Always, nodes: 3, shards: how == deleteFile}, func(s scenario) {
			c := s.connect(s.leader(1))
			c.expect(history.OK, "SET", "precious", "1")
			c.fill()
			s.runFor(time.Second)

			for _, p := range s.faults.others() {
				for _, info := range append(p.node.Snapshots(0), p.node.Snapshots(p.group())...) {
					p.damageFile(info.Path, how, func(size int64) int64 { return size / 2 })
				}
			}
			s.runFor(11 * time.Second)

			for _, p := range s.faults.others() {
				p.crash(true)
				p.start("join")
			}
			s.until("all nodes serve again", healLimit, s.settled)
			s.connect(s.leader(1)).expect("2", "INCR", "precious")
		})
	}
}
