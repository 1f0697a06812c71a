package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// graphBuilder is the leader's work on large vector sets (engine/internal/core/vector_graph.go). It has one job at a
// time. Each step of the job runs in the place of a long read, and its edits go into the batch that is being gathered,
// so they take no entry from clients. The next step does not wait until they are applied.
//
// A job keeps its clone as long as that has work: after each new clone, the loop copies the links that it changes.
type graphBuilder struct {
	*env
	writes   *writes
	places   *backgroundReads
	draining *draining
	bell     *turn.Bell // only ends a rest

	job       *engine.LinkJob // nil: none
	steps     int             // that it has made
	isWorking bool            // a step is under way
	isOver    bool            // no more steps begin; the job ends when its edits have their outcomes
	hasFailed bool            // edits did nothing, or may not have
	underWay  int             // edits without an outcome
	restUntil time.Duration
}

const (
	// linkEditsMax is how many edits may be under way. It also bounds what they add to one turn.
	linkEditsMax = 4
	// linkShare is after how many steps a job makes way for another set.
	linkShare = 64
	// linkRest is the pause after a job that found little to do, or failed. So single writes share one entry.
	linkRest = 20 * time.Millisecond
)

func (l *graphBuilder) init(e *env, writes *writes, places *backgroundReads, leaving *draining) {
	*l = graphBuilder{env: e, writes: writes, places: places, draining: leaving}
	l.bell = e.flushing.AddIdle(func(now time.Duration) turn.Wake {
		if now < l.restUntil {
			return turn.At(l.restUntil)
		}
		return turn.Idle()
	})
}

// advance does what can be done now. It is called in each turn, after entries were applied: all that it waits for
// comes with a turn.
func (l *graphBuilder) advance() {
	for !l.isWorking && !l.gate.Has(flow.Applying) && l.hasStep() {
		l.step()
	}
}

// hasStep ends and begins jobs, and reports whether a step is due.
func (l *graphBuilder) hasStep() bool {
	e := l.engine()
	if l.job != nil {
		l.isOver = l.isOver || l.hasFailed || !l.mayWork() || !e.Links.IsWanted(l.job)
		if !l.isOver || l.underWay > 0 {
			return !l.isOver && l.underWay < linkEditsMax
		}
		l.end()
	}
	if !e.Links.NeedWork() || l.now.Mono < l.restUntil || !l.mayWork() {
		return false
	}
	l.job = e.Links.NextJob()
	return true
}

func (l *graphBuilder) mayWork() bool {
	_, leads := l.replica.Leader()
	return leads && !l.draining.on && l.writes.mayRetry()
}

func (l *graphBuilder) end() {
	if l.hasFailed || l.steps <= 1 {
		l.restUntil = l.now.Mono + linkRest
		l.bell.Ring()
	}
	l.job, l.steps, l.isOver, l.hasFailed = nil, 0, false, false
}

func (l *graphBuilder) step() {
	if l.steps > 0 && l.steps%linkShare == 0 && l.engine().Links.HasRivals(l.job) {
		l.isOver = true
		return
	}
	job, edits := l.job, []byte(nil)
	l.isWorking = true
	l.places.lend(func() { edits = job.Work() }, func() {
		l.isWorking = false
		if l.isOver = edits == nil || l.hasFailed || !l.mayWork(); !l.isOver {
			l.propose(edits)
		}
		if l.background != nil {
			l.advance() // before the turn, which may wait for the disk
		}
	})
}

func (l *graphBuilder) propose(edits []byte) {
	l.steps++
	l.underWay++
	b := l.writes.batchFor(min(len(edits), l.writes.max))
	b.enc.Links(l.job, edits)
	l.writes.own(func(failed bool) {
		l.underWay--
		l.hasFailed = l.hasFailed || failed
	})
	b.holdReply(linksReply{engine.Discard, l})
}

// linksReply notes that edits did nothing.
type linksReply struct {
	engine.Reply
	graphBuilder *graphBuilder
}

// Err implements engine.Reply.
func (r linksReply) Err(engine.Error) { r.graphBuilder.hasFailed = true }
