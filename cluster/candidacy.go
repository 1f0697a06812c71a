package cluster

import (
	"encoding/json"
	"fmt"
)

// candidacy is the information that a node sends to its peers so that they can rank the node as a leader
// (fitness.go). It is encoded as JSON at the end of the node's disk status message (fDisk), where older versions
// ignore it. A zero candidacy is not sent.
type candidacy struct {
	Priority int      `json:"priority,omitempty"`
	Behind   []uint32 `json:"behind,omitempty"` // the groups in which the node's state machine lags (watchApplying)
	Choice   choice   `json:"choice,omitzero"`  // the last transfer that an operator requested at the node

	// A leader of version 0.6 hands over for priority only to a node that sends these two. Later versions ignore them.
	Fit     []uint32 `json:"fit,omitempty"`     // the groups that are not in Behind
	Reaches []uint64 `json:"reaches,omitempty"` // the peers that answer the node's pings
}

// choice records that an operator has chosen a group's leader by a manual transfer. The term identifies the leader.
type choice struct {
	Group uint32 `json:"group"`
	Term  uint64 `json:"term"`
	Tick  uint64 `json:"tick"` // distinguishes two choices of the same leader
}

// appendCandidacy appends this node's leader priority and its ability to lead, as JSON, to the disk status message b.
func (ls *leadership) appendCandidacy(b []byte) []byte {
	own := candidacy{Priority: ls.cfg.Priority(), Choice: ls.choice}
	for _, g := range ls.groups.all {
		if ls.contest(g.id).isBehind {
			own.Behind = append(own.Behind, g.id)
		} else {
			own.Fit = append(own.Fit, g.id)
		}
	}
	if own.Priority == 0 && own.Behind == nil && own.Choice == (choice{}) {
		return b
	}
	for _, number := range ls.peers.order {
		if ls.reaches(number) {
			own.Reaches = append(own.Reaches, number)
		}
	}
	text, err := json.Marshal(own)
	if err != nil {
		ls.proc.fail(err)
	}
	return append(b, text...)
}

// receivedCandidacy decodes and records a peer's leader priority and its ability to lead. text is the JSON at the end
// of the peer's disk status message, and is empty if the peer has nothing to report.
func (ls *leadership) receivedCandidacy(p *peer, text []byte) error {
	var said candidacy
	if len(text) > 0 {
		if err := json.Unmarshal(text, &said); err != nil {
			return fmt.Errorf("%w: candidacy: %v", errFrame, err)
		}
	}
	if p.hasReported && said.Priority != p.candidacy.Priority {
		ls.startOver()
	}
	if said.Choice != p.candidacy.Choice && said.Choice != (choice{}) {
		ls.obey(said.Choice)
	}
	p.candidacy = said
	p.hasReported = true
	return nil
}

// reaches reports whether a node is this one, or a peer that answers this node's pings.
func (ls *leadership) reaches(number uint64) bool {
	p := ls.peers.byNumber[number]
	return number == ls.id.Number || p != nil && p.up() && ls.proc.ticks-p.link.heard <= 2*silentTicks
}

// watchApplying measures how far this node's state machine trails the commit index, which no other node can see. The
// node reports a lag of more than an election timeout to its peers. The report lasts for two more timeouts, so that a
// node does not look healthy in the moment between two long entries.
func (ls *leadership) watchApplying(g *group, c *contest) {
	now := ls.proc.ticks
	isReached := g.checkpoints.newest() >= min(c.applying.goal, g.commit) // a recovery can lower the commit index
	if c.applying.measure(isReached && !g.loader.unloaded, g.commit, now) > ls.timeouts(1) {
		c.laggedAt = now
	}
	if isBehind := c.laggedAt != 0 && now-c.laggedAt <= ls.timeouts(2); isBehind != c.isBehind {
		c.isBehind = isBehind
		ls.writer.tellPeers()
	}
}

// lagTracker measures in ticks how far a log position trails the commit index. It does not count entries, because the
// same count means a different delay at each write rate.
type lagTracker struct {
	goal  uint64 // the commit index to reach, sampled at the tick in the field since
	since uint64
	took  uint64 // ticks until the previous goal was reached
}

// measure returns the number of ticks since the tracker sampled the commit index that it is waiting for. If isReached
// is true, the tracker starts to wait for commit instead, and returns 0.
func (p *lagTracker) measure(isReached bool, commit, now uint64) (lag uint64) {
	if isReached {
		p.goal = commit
		p.took = now - p.since
		p.since = now
	}
	return now - p.since
}
