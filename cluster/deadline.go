package cluster

// proposeDeadline proposes the empty entry that advances the time of the state once its next deadline is due.
func (g *group) proposeDeadline() {
	if at, ok := g.deadline(); ok && !g.deadlineProposed && g.n.clocks.wallMs() >= at && !g.n.writer.noSpace {
		g.deadlineProposed = g.proposeEntry(0, 0, fragment{}, nil)
	}
}
