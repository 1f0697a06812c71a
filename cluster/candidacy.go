package cluster

import (
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
)

// candidacy is the information that a node sends to its peers so that they can choose the preferred leader
// (preference.go). It is encoded as JSON at the end of the node's disk status message (fDisk), where older versions
// ignore it. A zero candidacy is not sent.
type candidacy struct {
	Priority int      `json:"priority,omitempty"`
	Fit      []uint32 `json:"fit,omitempty"`     // the groups that the node could lead now
	Reaches  []uint64 `json:"reaches,omitempty"` // the peers that answer its pings
	Choice   choice   `json:"choice,omitzero"`   // the last transfer that an operator requested at the node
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
	if own.Priority == 0 && own.Choice == (choice{}) {
		return b
	}
	for _, g := range ls.groups.all {
		if c := ls.contests[g.id]; c != nil && c.isFit {
			own.Fit = append(own.Fit, g.id)
		}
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
	p.candidacy, p.hasReported = said, true
	return nil
}

// reaches reports whether a node is this one, or a peer that answers this node's pings.
func (ls *leadership) reaches(number uint64) bool {
	p := ls.peers.byNumber[number]
	return number == ls.id.Number || p != nil && p.up() && ls.proc.ticks-p.link.heard <= 2*silentTicks
}

// assess decides whether this node could lead a group, from the facts that only this node knows, and tells the peers
// when the answer changes. The leader judges the node's disk and log (isHealthy).
func (ls *leadership) assess(g *group, c *contest) {
	hasApplied := g.applied >= min(c.applying.goal, g.commit) && !g.isBehind() // a recovery can lower the commit index
	lag := c.applying.measure(hasApplied, g.commit, ls.proc.ticks)
	_, hasLostEntries := ls.id.Lost[g.id]
	isFit := ls.priority > 0 && g.isVoter() && !g.removed && g.lead != raft.None && lag <= ls.timeouts(1) &&
		!hasLostEntries && !g.unloaded && !ls.proc.stopping && ls.proc.muteTicks == 0 && ls.clocks.aheadMs == 0 &&
		g.hasQuorumOf(ls.reaches)
	if isFit != c.isFit {
		c.isFit = isFit
		ls.writer.tellPeers()
	}
	// Without writes, nothing else would show that a slow disk has recovered.
	if disk := &ls.writer.latency; isFit && ls.proc.now.Mono-disk.tookAt > paceRecent && ls.isSlow(g, disk.mean) {
		ls.writer.probe()
	}
}

// isAvailable reports whether a peer serves clients, has a disk that accepts writes, and was heard within an election
// timeout. A peer that is starting, loading or stopping does not serve.
func (ls *leadership) isAvailable(p *peer) bool {
	return p != nil && ls.peers.serves(p) && !p.noSpace && ls.proc.ticks-p.heardTick <= ls.timeouts(1)
}

// isHealthy reports whether a peer could lead a group now, apart from the length of its log.
func (ls *leadership) isHealthy(g *group, number uint64) bool {
	p := ls.peers.byNumber[number]
	return ls.isAvailable(p) && slices.Contains(p.candidacy.Fit, g.id) && ls.clocks.isRight(number) &&
		slices.Contains(ls.meta.wanted(g.id), number) && !ls.isSlow(g, p.syncMean)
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
		p.goal, p.since, p.took = commit, now, now-p.since
	}
	return now - p.since
}
