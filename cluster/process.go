package cluster

import "time"

// process is one life of a node: its time, what is left for the next turn, and why it ends.
type process struct {
	extraTimeout time.Duration // replicas.extraTimeout at the last tick

	hasFounded bool // this process has created the cluster

	incarnation uint64 // names this process

	now                Instant // of the present turn
	turn               uint64
	ticks, ticksBefore uint64 // ticksBefore: at the tick before
	lastTick           time.Duration
	ticking            bool
	muteTicks          int // for so many more, the node stays out of elections (I4)
	nextTurnFuncs      []func()

	stopping bool // Shutdown was called
	fatal    error
}

// every reports whether one tick in so many has just passed.
func (p *process) every(ticks uint64) bool { return p.ticks/ticks != p.ticksBefore/ticks }

// nextTurn runs f at the beginning of the next turn.
func (p *process) nextTurn(f func()) { p.nextTurnFuncs = append(p.nextTurnFuncs, f) }

func (p *process) runLater() {
	fs := p.nextTurnFuncs
	p.nextTurnFuncs = nil
	for _, f := range fs {
		f()
	}
}

// fail stops the node: Turn returns err.
func (p *process) fail(err error) {
	if p.fatal == nil {
		p.fatal = err
	}
}
