package cluster

import "time"

// A proposal is given up only after the group has stood still for HoldMs, or
// after this many times as long.
const holdMaxFactor = 4

// expire gives up proposals that have waited too long.
func (g *group) expire() {
	hold := time.Duration(g.n.cfg.HoldMs) * time.Millisecond
	if g.n.writer.writing {
		g.progressAt = g.n.proc.now.Mono // a slow disk is at work
	}
	for len(g.local) > 0 {
		p := g.local[0]
		waited := g.n.proc.now.Mono - p.since
		still := g.n.proc.now.Mono - max(p.since, g.progressAt)
		if still <= hold && waited <= holdMaxFactor*hold {
			break
		}
		g.local[0] = nil
		g.local = g.local[1:]
		if p.sentTerm != 0 {
			p.fail(ErrUncertain)
		} else {
			p.fail(ErrDropped)
		}
	}
	// Large ones wait for each other, however long that takes.
	g.failLarge(func(l *large) bool { return g.n.proc.now.Mono-max(l.since, g.progressAt) > hold }, ErrDropped)
}
