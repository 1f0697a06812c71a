package startup

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// One node's maxmemory and policy must not begin to evict the keys of a cluster that is open, that is, new or being
// upgraded. No node evicts by its own values until a survey has shown what the other members have.

var (
	bytesDirective  = config.Maxmemory.Name()
	policyDirective = config.MaxmemoryPolicy.Name()
)

const noEviction = "noeviction"

// IsLimit reports whether a directive is maxmemory or its policy.
func IsLimit(name string) bool { return name == bytesDirective || name == policyDirective }

// limit holds maxmemory, where 0 is the highest value, and maxmemory-policy.
type limit struct {
	bytes  int
	policy string
}

func (f File) limit() limit {
	return limit{number(f.Lines[bytesDirective]), cmp.Or(f.Lines[policyDirective], noEviction)}
}

func (l limit) evicts() bool { return l.policy != noEviction }

func (l limit) lines() map[string]string {
	return map[string]string{bytesDirective: strconv.Itoa(l.bytes), policyDirective: l.policy}
}

// reach orders the policies by the keys that they can delete: none, those with an expiry time, or all.
func reach(policy string) int {
	switch {
	case policy == noEviction:
		return 0
	case strings.HasPrefix(policy, "volatile-"):
		return 1
	}
	return 2
}

// deciding returns the members whose values count, and the shards that are evicting already. In such a shard, only the
// evicting members count. One shard never decides for another, which may hold keys that nobody expects to lose.
func (s Survey) deciding() (members []Member, evicting map[uint32]bool) {
	evicting = map[uint32]bool{}
	for _, m := range s.Members {
		if m.isEvicting {
			evicting[m.shard] = true
		}
	}
	isOverruled := func(m Member) bool { return evicting[m.shard] && !m.isEvicting }
	return slices.DeleteFunc(slices.Clone(s.Members), isOverruled), evicting
}

// safestLimit returns the choice of the members. ok is false if the missing replies could change the result to one that
// does not evict.
func (s Survey) safestLimit(founders int) (safest limit, ok bool) {
	members, evicting := s.deciding()
	if len(evicting) < s.shards && (!s.IsComplete || len(s.Members) < founders) {
		return limit{}, false
	}
	return safestOf(members), true
}

// safestOf returns the values that delete the least. REQUIRES: members is not empty.
func safestOf(members []Member) limit {
	safest := members[0].limit
	for _, m := range members[1:] {
		if m.limit.bytes == 0 || safest.bytes != 0 && m.limit.bytes > safest.bytes {
			safest.bytes = m.limit.bytes
		}
		if cmp.Or(reach(m.limit.policy)-reach(safest.policy), cmp.Compare(m.limit.policy, safest.policy)) < 0 {
			safest.policy = m.limit.policy
		}
	}
	return safest
}

// chooseLimit chooses the safest maxmemory and eviction policy from the members' files. It returns the configuration
// lines that must enter the log, and notes them in n.Chosen. The result is nil if the notes are unchanged. A value
// that a command or an edit has set stays. An earlier choice changes only if all members have other values now, which
// is how an edit during an upgrade reaches in-memory nodes.
func (n *Notes) chooseLimit(s Survey, state *engine.Engine) map[string]string {
	safest, ok := s.safestLimit(n.Founders)
	if !ok {
		return nil
	}

	lines := safest.lines()
	maps.DeleteFunc(lines, func(name, value string) bool {
		current, isLogged := replicatedValue(state, name)
		isDisputed := !s.IsComplete || slices.ContainsFunc(s.Members, func(m Member) bool {
			return m.limit.lines()[name] != value
		})
		if !isLogged {
			return false
		}

		isSetByOperator := current != n.Chosen[name]
		return isSetByOperator || current == value || isDisputed
	})
	// The first choice changes the notes even if it has no lines, so it returns an empty map instead of nil.
	if len(lines) == 0 && n.Chosen != nil {
		return nil
	}

	if n.Chosen == nil {
		n.Chosen = map[string]string{bytesDirective: "", policyDirective: ""}
	}
	maps.Copy(n.Chosen, lines)
	return lines
}

// MayEvict reports whether the limit in force on a node is that of the cluster, and not only that of the node's File.
func (n *Notes) MayEvict(f File, settings map[string]string) bool {
	_, isPolicyShared := n.Value(settings, policyDirective)
	_, isBytesShared := n.Value(settings, bytesDirective)
	return isPolicyShared && (isBytesShared || f.limit().bytes == 0)
}

// Confirms reports whether a node of a shard may evict by the limit of f, as it did before the upgrade, although the
// cluster has not logged a choice. The choice can take long, because it waits for the upgrade of the first shard, and
// for members that are down.
//
// A member that is down may have been the leader, with a higher limit. Data above the limit is the sign of that.
func (s Survey) Confirms(f File, shard uint32) bool {
	members, _ := s.deciding()
	members = slices.DeleteFunc(members, func(m Member) bool { return m.shard != shard })
	wouldBegin := slices.ContainsFunc(members, func(m Member) bool { return m.isOverLimit && !m.isEvicting })
	isSafest := len(members) > 0 && safestOf(members) == f.limit()
	mayMissHigherLimit := !s.IsComplete && wouldBegin
	return isSafest && !mayMissHigherLimit
}
