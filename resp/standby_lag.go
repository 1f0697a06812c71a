package resp

import (
	"maps"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// standbyLags measures for how long each standby of this node's shard has lacked writes. Followers measure too, because
// a new leader never learns where the log of an absent standby ends, and would count from its own election.
type standbyLags struct {
	byNumber map[uint64]standbyLag
}

type standbyLag struct {
	match   uint64 // the last entry that the standby is taken to have
	samples lagSamples
}

// observe samples the commit index of the data group for each standby. It runs about once per second.
func (s *standbyLags) observe(g *nodestatus.Group, now time.Duration) {
	var seen map[uint64]standbyLag // rebuilt, which forgets former standbys
	for i := range g.Members {
		m := &g.Members[i]
		if !m.IsStandby || m.Former {
			continue
		}
		if seen == nil {
			seen = map[uint64]standbyLag{}
		}
		match := s.matchOf(g, m)
		seen[m.Number] = standbyLag{match, s.byNumber[m.Number].samples.add(g.Commit, match, now)}
	}
	s.byNumber = seen
}

// matchOf returns the last entry that a standby has. Only the leader knows that index, so a follower assumes that a
// standby keeps up while it replies.
func (s *standbyLags) matchOf(g *nodestatus.Group, m *nodestatus.Member) uint64 {
	isLeader := g.Role == "leader"
	switch {
	case isLeader && !m.IsLagUnknown:
		return m.Match
	case !isLeader && m.Active && !m.Silent:
		return g.Commit
	}
	return s.byNumber[m.Number].match
}

// seconds returns the age of the oldest write that a standby lacks, or 0.
func (s *standbyLags) seconds(g *nodestatus.Group, m *nodestatus.Member, now time.Duration) int64 {
	return int64(s.byNumber[m.Number].samples.lag(s.matchOf(g, m), now) / time.Second)
}

// reported returns the standbys on which this node reports: all of its shard if the node leads, and otherwise none.
func (*standbyLags) reported(g *nodestatus.Group) (standbys []*nodestatus.Member) {
	for i := range g.Members {
		if m := &g.Members[i]; g.Role == "leader" && m.IsStandby && !m.Former {
			standbys = append(standbys, m)
		}
	}
	return standbys
}

// secondsByID returns the leader's report on the standbys.
func (s *standbyLags) secondsByID(g *nodestatus.Group, now time.Duration) map[string]int64 {
	lags := map[string]int64{}
	for _, m := range s.reported(g) {
		lags[m.ID] = s.seconds(g, m, now)
	}
	return lags
}

// infoFields returns the leader's INFO field with the seconds of writes that a failover would lose. A failover uses the
// most current node of a site. Of several standby sites, the one that would lose the most counts.
func (s *standbyLags) infoFields(g *nodestatus.Group, now time.Duration) []infoField {
	bySite := map[string]int64{}
	for _, m := range s.reported(g) {
		seconds := s.seconds(g, m, now)
		if least, ok := bySite[m.Site]; !ok || seconds < least {
			bySite[m.Site] = seconds
		}
	}
	if len(bySite) == 0 {
		return nil
	}
	return []infoField{{"raft_standby_lag_seconds", slices.Max(slices.Collect(maps.Values(bySite)))}}
}
