package resp

import (
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Work is the progress of one step whose duration grows with the data, such as loading a snapshot.
type Work struct {
	What string // What identifies the step, and completes the sentence "The node is ...".
	Unit string // Unit is the plural noun for the amounts, such as "bytes".

	Done, Total int64 // Total is 0 if it is unknown.
	// Left replaces Done and Total for a step that knows only the remaining amount. Each decrease counts as done.
	Left int64
}

const (
	// workSamplePeriod is the interval at which the node looks for long work, unless the event loop sleeps.
	workSamplePeriod = 200 * time.Millisecond
	// A step appears in the log after workLogDelay, so that small data adds no lines, and then every workLogPeriod.
	workLogDelay  = 2 * time.Second
	workLogPeriod = 10 * time.Second
)

// longWork reports the progress of all long steps in the log, in RAFT STATUS and in INFO. It samples the state of the
// components, so a step that fails or is abandoned disappears without a notification.
type longWork struct {
	*env
	nodeWork func() []Work // Options.LongWork
	replicas *replicaStreams
	topology *topology

	steps []workStep
}

// workStep is a Work that has been in each sample since beganAt.
type workStep struct {
	Work
	beganAt, logAt time.Duration
	isLogged       bool
}

// init registers turn, which periodically logs the progress of long-running tasks. nodeWork lists the tasks outside
// this package; if nodeWork is nil, no progress is reported.
func (l *longWork) init(e *env, nodeWork func() []Work, replicas *replicaStreams, topology *topology) {
	*l = longWork{env: e, nodeWork: nodeWork, replicas: replicas, topology: topology}
	if nodeWork != nil {
		e.beforeFlush.Add(l.turn)
	}
}

// runningWork returns the progress of the node's long-running tasks. Those that load data come first.
func (l *longWork) runningWork() []Work {
	if l.nodeWork == nil {
		return nil
	}

	all := l.nodeWork()
	if keys := l.engine().Builds.KeysLeft(); keys > 0 {
		all = append(all, Work{What: "building search indexes", Unit: "keys", Left: keys})
	}

	if !l.gate.Has(flow.Applying) && l.engine().Undivided() > 0 {
		if _, leads := l.replica.Leader(); leads {
			all = append(all, Work{What: "partitioning database 0", Unit: "keys", Left: int64(l.engine().Undivided())})
		}
	}

	// A rebalancing consists of many moves, each of which can be short.
	moves := Work{What: "moving data to its shard", Unit: "moves"}
	for _, move := range l.topology.moves() {
		moves.Left += int64(b2i(move.To == l.topology.ownShard()))
	}
	if _, leads := l.replica.Leader(); leads && moves.Left > 0 {
		all = append(all, moves)
	}

	for _, c := range l.replicas.conns {
		// A stream with movingDB set belongs to a move between shards, and not to a Redis replica.
		if f := c.replicaStream; f.state == replicaSyncs && f.movingDB == nil {
			what := "sending a full synchronization to " + c.sock.RemoteAddr()
			all = append(all, Work{What: what, Unit: "bytes", Done: f.fileBytes})
		}
	}
	return all
}

// sample refreshes l.steps, the progress of the long-running tasks, and logs the end of each task whose progress has
// been logged.
func (l *longWork) sample() {
	now := l.now.Mono
	// ended starts with all previous steps, and loses each step that is still running.
	ended := l.steps
	l.steps = nil
	for _, w := range l.runningWork() {
		step := workStep{beganAt: now, logAt: now + workLogDelay}
		if i := slices.IndexFunc(ended, func(s workStep) bool { return s.What == w.What }); i >= 0 {
			step = ended[i]
			ended = slices.Delete(ended, i, i+1)
		}
		step.update(w)
		l.steps = append(l.steps, step)
	}

	for _, step := range ended {
		if step.isLogged {
			l.log.Info("no longer "+step.What, "elapsed", step.elapsed(now))
		}
	}
}

// update replaces the step's progress with the sample w. If w has only the remaining amount (Left), each decrease of
// that amount counts as done.
func (s *workStep) update(w Work) {
	if w.Left > 0 {
		w.Done = s.Done + max(s.Left-w.Left, 0)
		w.Total = w.Done + w.Left
	}
	s.Work = w
}

func (s *workStep) elapsed(now time.Duration) time.Duration {
	return (now - s.beganAt).Truncate(time.Second)
}

// turn periodically logs the progress of long-running tasks, such as loading a snapshot. Without such a task, it does
// not wake the event loop.
func (l *longWork) turn(now time.Duration) turn.Wake {
	l.sample()
	if len(l.steps) == 0 {
		return turn.After(now + workSamplePeriod)
	}

	for i := range l.steps {
		if step := &l.steps[i]; now >= step.logAt {
			l.log.Info("still "+step.What, step.nextLogLine(now)...)
		}
	}
	return turn.At(now + workSamplePeriod)
}

// nextLogLine returns the attributes of a line for the log, and schedules the following line.
func (s *workStep) nextLogLine(now time.Duration) []any {
	s.isLogged = true
	s.logAt = now + workLogPeriod

	if s.Total == 0 {
		return []any{s.Unit, s.Done, "elapsed", s.elapsed(now)}
	}
	return []any{"percent", 100 * s.Done / s.Total, s.Unit, s.Done, "of", s.Total, "elapsed", s.elapsed(now)}
}

// report returns the progress of each long-running task for RAFT STATUS.
func (l *longWork) report() map[int]report.Work {
	l.sample()
	work := map[int]report.Work{}
	for i, s := range l.steps {
		seconds := wholeSeconds(s.elapsed(l.now.Mono))
		work[i] = report.Work{Done: s.Done, Total: s.Total, Unit: s.Unit, Seconds: seconds, What: s.What}
	}
	return work
}

// loadingFields returns the fields that Redis adds to INFO while it is loading. They describe the current step.
func (l *longWork) loadingFields() []infoField {
	l.sample()
	step := workStep{beganAt: l.now.Mono}
	if len(l.steps) > 0 {
		step = l.steps[0]
	}
	elapsed := l.now.Mono - step.beganAt

	fractionDone := 0.0
	etaSeconds := int64(1) // Redis reports 1 while it has no estimate.
	if step.Done > 0 && step.Total > 0 {
		fractionDone = float64(step.Done) / float64(step.Total)
		etaSeconds = int64(elapsed.Seconds() * (1 - fractionDone) / fractionDone)
	}

	var bytes Work
	if step.Unit == "bytes" {
		bytes = step.Work
	}
	return []infoField{
		{"loading_start_time", (l.now.UnixMs - elapsed.Milliseconds()) / 1000},
		{"loading_total_bytes", bytes.Total},
		{"loading_rdb_used_mem", 0}, // Snapshots do not record this figure.
		{"loading_loaded_bytes", bytes.Done},
		{"loading_loaded_perc", fmt.Sprintf("%.2f", 100*fractionDone)},
		{"loading_eta_seconds", etaSeconds},
	}
}
