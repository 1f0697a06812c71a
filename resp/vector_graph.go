package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// graphBuilder runs on the leader and builds the search graphs of large vector sets
// (engine/internal/core/vector_graph.go), one job at a time. Each step runs on the CPUs of the background reads. Its
// graph edits join the current write batch, so they need no log entry of their own, and the next step does not wait
// until they are applied.
//
// A job works on a clone of the set and keeps that clone as long as it has work, because each new clone forces the
// event loop to copy the links that it changes.
type graphBuilder struct {
	*env
	writes          *writes
	backgroundReads *backgroundReads
	draining        *draining
	bell            *turn.Bell // bell wakes the event loop at pausedUntil.

	job       *engine.LinkJob // job is the current job, or nil.
	steps     int             // steps counts the steps whose edits the job has proposed.
	isWorking bool            // a step is under way
	isEnding  bool            // no more steps begin; the job ends when its edits have their outcomes
	// hasFailed is true if some proposed edits were rejected or may not have been applied.
	hasFailed     bool
	editsInFlight int
	pausedUntil   time.Duration
}

const (
	// graphEditsInFlightMax is the maximum number of proposals of graph edits in flight. It also bounds the work that
	// they add to one event loop iteration.
	graphEditsInFlightMax = 4
	// graphStepsBeforeYield is the number of steps after which a graph-building job yields to another vector set that
	// needs work.
	graphStepsBeforeYield = 64
	// graphJobPause is the pause after a graph-building job that failed or found little to do. The pause lets the graph
	// edits for several single writes share one log entry.
	graphJobPause = 20 * time.Millisecond
)

// init registers a timer that only wakes the event loop when the pause between two graph-building jobs ends. The work
// is done by advance, which Server.Flush calls.
func (l *graphBuilder) init(e *env, writes *writes, reads *backgroundReads, draining *draining) {
	*l = graphBuilder{env: e, writes: writes, backgroundReads: reads, draining: draining}
	l.bell = e.beforeFlush.AddIdle(func(now time.Duration) turn.Wake {
		if now < l.pausedUntil {
			return turn.At(l.pausedUntil)
		}
		return turn.Idle()
	})
}

// advance starts the next graph-building step if one is due. It is called in every event loop iteration, after entries
// are applied. No extra wake-up is needed, because every event that it waits for causes an iteration.
func (l *graphBuilder) advance() {
	for !l.isWorking && !l.gate.Has(flow.Applying) && l.hasStep() {
		l.step()
	}
}

// hasStep reports whether a graph-building step can start now. As a side effect, it ends a finished or obsolete job
// and starts the next job.
func (l *graphBuilder) hasStep() bool {
	e := l.engine()
	if l.job != nil {
		l.isEnding = l.isEnding || l.hasFailed || !l.mayWork() || !e.Links.IsWanted(l.job)
		// A job that is ending takes no more steps, but stays until all its proposed edits have their outcomes.
		if !l.isEnding || l.editsInFlight > 0 {
			return !l.isEnding && l.editsInFlight < graphEditsInFlightMax
		}
		l.end()
	}

	if !e.Links.NeedWork() || l.now.Mono < l.pausedUntil || !l.mayWork() {
		return false
	}
	l.job = e.Links.NextJob()
	return true
}

// mayWork reports whether this node may build vector graphs now: it is the leader, is not shutting down, and is not
// pausing after a failed proposal.
func (l *graphBuilder) mayWork() bool {
	_, leads := l.replica.Leader()
	return leads && !l.draining.isActive && l.writes.mayProposeInternal()
}

// end finishes the current graph-building job. If the job has failed or had little to do, the next job starts only
// after graphJobPause.
func (l *graphBuilder) end() {
	if l.hasFailed || l.steps <= 1 {
		l.pausedUntil = l.now.Mono + graphJobPause
		l.bell.Ring()
	}
	l.job = nil
	l.steps = 0
	l.isEnding = false
	l.hasFailed = false
}

// step computes the job's next batch of graph edits in the background, and then proposes the batch.
func (l *graphBuilder) step() {
	// A job regularly gives way if other vector sets are waiting for their graph edits.
	if l.steps > 0 && l.steps%graphStepsBeforeYield == 0 && l.engine().Links.HasRivals(l.job) {
		l.isEnding = true
		return
	}

	job := l.job
	var edits []byte
	l.isWorking = true
	l.backgroundReads.runShortTask(func() { edits = job.Work() }, func() {
		l.isWorking = false
		if l.isEnding = edits == nil || l.hasFailed || !l.mayWork(); !l.isEnding {
			l.propose(edits)
		}
		if l.background != nil {
			l.advance() // Start the next step now, because the next iteration of the loop may wait for the disk.
		}
	})
}

// propose adds the graph edits of one step to the open batch. The job is marked as failed if the batch fails or the
// engine rejects the edits.
func (l *graphBuilder) propose(edits []byte) {
	l.steps++
	l.editsInFlight++
	b := l.writes.batchFor(min(len(edits), l.writes.batchBytesMax))
	b.enc.Links(l.job, edits)
	l.writes.registerInternalOp(func(failed bool) {
		l.editsInFlight--
		l.hasFailed = l.hasFailed || failed
	})
	b.captureReply(linksReply{engine.Discard, l})
}

// linksReply receives the engine's reply to proposed graph edits, in order to detect that the edits were rejected.
type linksReply struct {
	engine.Reply
	graphBuilder *graphBuilder
}

// Err marks the graph-building job as failed, because the engine has rejected its edits.
func (r linksReply) Err(engine.Error) { r.graphBuilder.hasFailed = true }
