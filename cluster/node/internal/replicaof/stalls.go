package replicaof

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// stallWatch detects a database move or a REPLICAOF that makes no progress. Each attempt of such a copy can look
// healthy until it fails, so the watch remembers the failures of earlier attempts. Only the node that connects to the
// source observes them.
type stallWatch struct {
	job   copyJob
	fault string // Following.Fault at the last observation

	failures       int
	reason         string               // the error text of the last failed attempt
	cause          nodestatus.CopyCause // the cause of that error
	failedStage    copyStage            // the stage that the last failed attempt reached
	firstFailureAt time.Duration        // time of the first failure
	fullSyncs      int                  // the recently completed full synchronizations of a REPLICAOF

	stage        copyStage // the stage of the current attempt
	stageBeganAt time.Duration
	position     copyPosition
	progressAt   time.Duration // when position last changed
}

// copyJob identifies a move or a REPLICAOF across its attempts. The zero value means none.
type copyJob struct {
	move uint64
	host string
	port int
}

// copyPosition measures the progress of a database move or REPLICAOF. It changes whenever data is received or applied.
type copyPosition struct{ received, applied int64 }

type copyStage int

const (
	stageWaiting copyStage = iota // between two attempts
	stageConnecting
	stageCopying
	stageStreaming
)

const (
	// A move or REPLICAOF is reported as stuck after stallFailures failed attempts, if the first failure is at least
	// stallAge old. An ordinary election stays below these thresholds.
	stallFailures = 2
	stallAge      = 3 * time.Second
	// A database move or REPLICAOF is no longer reported as stuck once it has streamed data for stallRecovered. Its
	// earlier failures are forgotten only after stallForgotten, because an attempt may fail at a large key that takes
	// long to arrive.
	stallRecovered = 5 * time.Second
	stallForgotten = time.Minute
	// Reads fail during each full synchronization, so a REPLICAOF is also stuck while it repeats one after
	// stallFailures completed ones. A stream that lasts for syncsForgotten resets that count.
	syncsForgotten = time.Hour
	// stallSilence is how long an attempt may receive and apply no data before it is reported as stuck.
	stallSilence = 30 * time.Second
	// stallHandover is how long a move may stream changes, without the source shard handing the database over, before
	// the move is reported as stuck. See lagWaitMs.
	stallHandover = 30 * time.Second
)

// attemptOf returns the stage of the connection to the replication source, and the bytes received on it. A nil l gives
// stageWaiting.
func attemptOf(l *sourceLink) (stage copyStage, received int64) {
	if l == nil {
		return stageWaiting, 0
	}
	switch l.state.Load() {
	case "sync":
		return stageCopying, l.counted
	case "connected":
		return stageStreaming, l.counted
	}
	return stageConnecting, l.counted
}

// watchedAttemptOf is like attemptOf, but counts the writes that have piled up behind the copy of a move as a part of
// that copy. Their amount grows with the data, so stallHandover must not apply to them.
func watchedAttemptOf(l *sourceLink) (stage copyStage, received int64) {
	stage, received = attemptOf(l)
	if stage == stageStreaming && l.lagFalls.Load() {
		stage = stageCopying
	}
	return stage, received
}

// observe records the current progress of a move or REPLICAOF. It is called in each iteration of the event loop while
// the shard replicates from a source. Another move or source resets the record, a new error of the engine (state.Fault)
// counts as a failed attempt, and any change of the position or the stage counts as progress.
func (w *stallWatch) observe(now time.Duration, state engine.Following, stage copyStage, received int64) {
	if job := (copyJob{state.Move, state.Host, state.Port}); job != w.job {
		*w = stallWatch{job: job}
	}
	if isNewFault := state.Fault != w.fault && state.Fault != ""; isNewFault {
		w.failed(now, errors.New(state.Fault))
		if state.FaultCode() == "OOM" {
			w.cause = nodestatus.LacksMemory
		}
	}
	w.fault = state.Fault
	if position := (copyPosition{received, state.Offset}); position != w.position || stage != w.stage {
		w.position, w.progressAt = position, now
	}
	if w.job.move == 0 && w.stage == stageCopying && stage == stageStreaming {
		w.fullSyncs++
	}
	if stage != w.stage {
		w.stage, w.stageBeganAt = stage, now
	}
	if stage == stageStreaming && now-w.stageBeganAt >= stallForgotten {
		w.failures = 0 // This attempt has lasted, so earlier failures no longer count towards a stall.
	}
	if stage == stageStreaming && now-w.stageBeganAt >= syncsForgotten {
		w.fullSyncs = 0
	}
}

// failed records that an attempt to copy from the source has failed, and the reason.
func (w *stallWatch) failed(now time.Duration, why error) {
	w.failures++
	if w.failures == 1 {
		w.firstFailureAt = now
	}
	w.reason = why.Error()
	w.cause = nodestatus.OtherCopyCause
	if errors.Is(why, cluster.ErrNoSpace) || errors.Is(why, syscall.ENOSPC) {
		w.cause = nodestatus.LacksDisk
	}
	w.failedStage = max(w.stage, stageConnecting)
}

// report returns the reason why the data transfer of a database move or of REPLICAOF makes no progress, or the zero
// value if the transfer is not stuck.
func (w *stallWatch) report(now time.Duration) resp.StuckCopy {
	streamed := time.Duration(0)
	if w.stage == stageStreaming {
		streamed = now - w.stageBeganAt
	}

	keepsFailing := w.failures >= stallFailures && now-w.firstFailureAt >= stallAge
	// The stages are ordered, so a greater stage means that this attempt has got further than the failed one.
	hasRecovered := w.stage > w.failedStage || streamed >= stallRecovered
	if keepsFailing && !hasRecovered {
		return resp.StuckCopy{Reason: w.reason, Cause: w.cause, For: now - w.firstFailureAt, Failures: w.failures}
	}
	if w.stage == stageCopying && w.fullSyncs >= stallFailures && w.reason != "" {
		return resp.StuckCopy{Reason: w.reason, Cause: w.cause, For: now - w.stageBeganAt, Failures: w.fullSyncs}
	}

	// Silence is no stall between two attempts, or while a REPLICAOF streams, because its primary may be idle.
	isMove := w.job.move != 0
	if w.stage == stageWaiting || w.stage == stageStreaming && !isMove {
		return resp.StuckCopy{}
	}
	switch silence := now - w.progressAt; {
	case silence >= stallSilence:
		return resp.StuckCopy{Reason: "no data has been received or applied", For: silence}
	case streamed >= stallHandover:
		return resp.StuckCopy{Reason: "the data is copied, but the source shard has not handed it over", For: streamed}
	}
	return resp.StuckCopy{}
}

// Stuck returns the reason why an incoming database move or REPLICAOF makes no progress, or the zero value if nothing
// is stuck.
func (f *Replicator) Stuck() resp.StuckCopy {
	state := f.Machine.State().Followed()
	if _, leads := f.Node.Leads(f.Node.DataGroup()); state.Began == 0 || !leads && f.link == nil {
		return resp.StuckCopy{}
	}
	stuck := f.stall.report(f.Clock.TurnBegan())
	if stuck.Reason == "" || state.Move == 0 {
		return stuck
	}
	move := f.WantedMove(state.Move)
	if move == nil {
		return resp.StuckCopy{}
	}
	if why := f.Node.Awaits(*move); why != "" && stuck.Failures == 0 {
		stuck.Reason = fmt.Sprint("the move ", why)
	}
	stuck.DB, stuck.From = move.DB, move.From
	return stuck
}
