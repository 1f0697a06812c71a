package cluster

import "time"

// process holds the state of one run of a node: the current time and tick count, the work deferred to the next Turn,
// and the error that stops the node.
type process struct {
	extraTimeout time.Duration // replicas.extraTimeout at the last tick

	hasFounded bool // this process has created the cluster

	incarnation uint64 // a random number that identifies this run of the node

	now                Instant // the time passed to the current Turn
	turn               uint64
	ticks, ticksBefore uint64 // the tick count, and its value before it last advanced
	lastTick           time.Duration
	lateAt             uint64 // the last tick that followed a turn or a pause of more than ticksMax ticks
	ticking            bool
	muteTicks          int // the remaining ticks in which the node abstains from elections (I4)
	nextTurnFuncs      []func()

	stopping bool // Shutdown was called
	fatal    error
}

// every reports whether the tick count has just reached or passed a multiple of ticks. Callers use it to run periodic
// work.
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
