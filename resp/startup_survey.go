package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
)

// memberSurvey is the state of the last step of a start, in which the node asks all members about their configurations.
type memberSurvey struct {
	queries   *peerQueries
	ownStatus func() []string // Server.NodeStatus

	result *startup.Survey // result is nil unless a survey has ended, and the node has yet to act on it.
	askAt  time.Duration   // the earliest time of the next survey
	pause  time.Duration   // the time between two surveys, which doubles while a member is down
	// isSettled is true once a complete survey has left nothing to do.
	isSettled bool
	// isLimitConfirmed is true if a survey has shown that an upgraded node may evict by its own maxmemory and policy.
	isLimitConfirmed bool
}

const (
	surveyWait     = time.Second // how long a survey waits for a connected member
	surveyPauseMax = 2 * time.Second
)

// withholdsEviction reports whether this node has a policy by which it must not evict yet. A new or upgraded cluster
// may have members with other values, and must not lose keys because this node has become the leader.
func (p *nodeStart) withholdsEviction() bool {
	if !p.notes.IsOpen || p.save == nil || p.survey.isLimitConfirmed || p.lim.eviction.By == engine.EvictNone {
		return false
	}
	settings, _ := p.engine().Settings()
	return !p.notes.MayEvict(p.file, settings)
}

// needsSurvey reports whether the replies of the members could change anything now.
func (p *nodeStart) needsSurvey() bool {
	switch {
	case p.plannedAt == 0:
		return false
	case !p.topology.isHome():
		return p.withholdsEviction()
	}
	return !p.survey.isSettled && p.describe().NeedsSurvey(&p.notes, p.engine())
}

// continueSurvey acts on the result of a survey, or starts a survey. It reports whether a later turn has more to do.
func (p *nodeStart) continueSurvey(now time.Duration) bool {
	s := &p.survey
	if !p.needsSurvey() {
		s.result = nil
		return false
	}
	if s.result == nil && now >= s.askAt {
		s.pause = min(max(2*s.pause, startPoll), surveyPauseMax)
		s.askAt = now + s.pause
		p.askMembers()
	}
	if s.result == nil {
		return true
	}
	survey := *s.result
	s.isLimitConfirmed = p.notes.Founders == 0 && survey.Confirms(p.file, p.topology.ownShard())
	if !p.topology.isHome() {
		s.result = nil
		return !s.isLimitConfirmed
	}
	if lines := p.describe().Agree(survey, p.engine()); lines != nil {
		p.propose(lines, func() {}) // The next turn continues with the same survey.
		return true
	}
	s.result = nil
	s.isSettled = survey.IsComplete && !p.notes.IsOpen
	return !s.isSettled
}

func (p *nodeStart) askMembers() {
	s := &p.survey
	end := func(replies [][]string) {
		status := p.replica.Status()
		shardOf := map[string]uint32{status.NodeID: p.topology.ownShard()}
		for _, m := range p.members(&status) {
			shardOf[m.ID] = p.topology.ownShard()
		}
		for _, shard := range p.topology.otherShards() {
			for _, m := range shard.Members {
				shardOf[m.ID] = shard.Number
			}
		}
		survey := startup.NewSurvey(append(replies, s.ownStatus()), shardOf)
		s.result = &survey
		p.isBusy = false
	}
	p.isBusy = true
	q := &peerQuery{wait: surveyWait, end: func(_ engine.Reply, replies [][]string) {
		end(replies)
		p.wake()
	}}
	q.send(s.queries, p.peers.others.Nodes(), [][]byte{[]byte("RAFT"), []byte("STATUS")}, surveyWait)
	if !q.await(s.queries) {
		end(nil)
	}
}
