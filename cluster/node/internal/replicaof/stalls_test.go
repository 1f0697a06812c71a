package replicaof

import (
	"errors"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
)

// stallTest drives a stallWatch in steps of one second.
type stallTest struct {
	*testing.T
	stallWatch
	now      time.Duration
	state    engine.Following
	received int64
}

// spend simulates the given number of seconds in one stage of a copy, with the given bytes received per second.
func (s *stallTest) spend(seconds int, stage copyStage, bytes int64) {
	for range seconds {
		s.received += bytes
		s.observe(s.now, s.state, stage, s.received)
		s.now += time.Second
	}
}

func (s *stallTest) expect(when, reason string) {
	s.Helper()
	if got := s.report(s.now); got.Reason != reason {
		s.Errorf("%s: %+v, want %q", when, got, reason)
	}
}

func TestRetriesWithoutProgressAreReported(t *testing.T) {
	s := &stallTest{T: t, state: engine.Following{Began: 1, Move: 7}}
	const fault = `RESTORE of the source failed for "big": OOM`
	failInCopy := func() {
		s.spend(4, stageCopying, 100)
		s.state.Fault = fault
		s.spend(2, stageWaiting, 0)
		s.state.Fault = ""
		s.state.Began++
	}
	failInCopy()
	s.expect("after one failure", "")
	failInCopy()
	s.expect("after two failures", fault)
	s.spend(20, stageCopying, 100)
	if got := s.report(s.now); got.Reason != fault || got.Failures != 2 || got.For != 28*time.Second {
		t.Errorf("during the third attempt: %+v", got)
	}
	s.spend(1, stageStreaming, 100)
	s.expect("when an attempt gets further", "")
	s.failed(s.now, errors.New("the backlog is too small"))
	s.spend(3, stageCopying, 100)
	s.expect("when that attempt fails too", "the backlog is too small")
	s.state.Move++
	s.spend(1, stageCopying, 100)
	s.expect("during the next move", "")
}

func TestRecoveredReplicationIsNotReported(t *testing.T) {
	s := &stallTest{T: t, state: engine.Following{Began: 1, Host: "redis", Port: 1}}
	for range 5 {
		s.spend(1, stageConnecting, 0)
		s.failed(s.now, errors.New("refused"))
	}
	s.expect("while the primary is down", "refused")
	s.spend(100, stageCopying, 100)
	s.expect("during a long full synchronization", "")
	s.spend(100, stageStreaming, 0)
	s.expect("with an idle primary", "")
	s.failed(s.now, errors.New("reset"))
	s.spend(4, stageConnecting, 0)
	s.expect("after a single later failure", "")
}

func TestCopyThatHangsIsReported(t *testing.T) {
	s := &stallTest{T: t, state: engine.Following{Began: 1, Move: 7}}
	s.spend(29, stageCopying, 0)
	s.expect("after 29 s", "")
	s.spend(1, stageCopying, 0)
	s.expect("after 30 s", "no data has been received or applied")
	s.spend(30, stageStreaming, 10)
	s.expect("without a handover", "the data is copied, but the source shard has not handed it over")
}

func TestMoveIsNotStuckWhileItsLagFalls(t *testing.T) {
	for lagFalls, want := range map[bool]string{
		true:  "",
		false: "the data is copied, but the source shard has not handed it over",
	} {
		l := &sourceLink{}
		l.state.Store("connected")
		l.lagFalls.Store(lagFalls)
		stage, _ := watchedAttemptOf(l)

		s := &stallTest{T: t, state: engine.Following{Began: 1, Move: 7}}
		s.spend(100, stage, 10)
		s.expect("after 100 s", want)
	}
}

func TestOnlyTheCodeOfAFaultShowsALackOfMemory(t *testing.T) {
	for fault, want := range map[string]nodestatus.CopyCause{
		`RESTORE of the source failed for "big": OOM command not allowed`: nodestatus.LacksMemory,
		`LPOP of the source failed for "log: OOM 1": WRONGTYPE Operation`: nodestatus.OtherCopyCause,
	} {
		var w stallWatch
		w.observe(0, engine.Following{Began: 1, Fault: fault}, stageWaiting, 0)
		if w.cause != want {
			t.Errorf("%s: the cause is %v, want %v", fault, w.cause, want)
		}
	}
}

func TestRepeatedFullSynchronizationIsReported(t *testing.T) {
	s := &stallTest{T: t, state: engine.Following{Began: 1, Host: "redis", Port: 1}}
	synchronize := func(when, reason string, streamedSeconds int) {
		s.spend(600, stageCopying, 100)
		s.expect(when, reason)
		s.spend(streamedSeconds, stageStreaming, 100)
		s.expect("after the synchronization", "")
		s.failed(s.now, errors.New("closed"))
	}
	synchronize("during the first synchronization", "", 90)
	synchronize("during the second synchronization", "", 90)
	synchronize("during the third synchronization", "closed", 4000)
	synchronize("after an hour of replication", "", 90)
}
