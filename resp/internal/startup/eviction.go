package startup

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// One node's maxmemory and policy must not begin to evict the keys of a cluster that is open, that is, new or being
// upgraded. No node evicts by its own values until a survey has shown what the other members have.

const (
	bytesDirective  = "maxmemory"
	policyDirective = "maxmemory-policy"
	noEviction      = "noeviction"
)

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

// safestLimit returns the values that delete the least. If some members are evicting already, only their values count.
// ok is false if the missing replies could change the result to one that does not evict.
func (s Survey) safestLimit(founders int) (safest limit, ok bool) {
	members := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !m.isEvicting })
	if len(members) == 0 && s.IsComplete && len(s.Members) >= founders {
		members = s.Members
	}
	if len(members) == 0 {
		return limit{}, false
	}
	safest = members[0].limit
	for _, m := range members[1:] {
		if m.limit.bytes == 0 || safest.bytes != 0 && m.limit.bytes > safest.bytes {
			safest.bytes = m.limit.bytes
		}
		if cmp.Or(reach(m.limit.policy)-reach(safest.policy), cmp.Compare(m.limit.policy, safest.policy)) < 0 {
			safest.policy = m.limit.policy
		}
	}
	return safest, true
}

// chooseLimit returns the lines of the limit that must enter the log, and notes them in n.Chosen. The result is nil if
// the notes are unchanged. A value that a command or an edit has set stays. An earlier choice changes only if all
// members have other values now, which is how an edit during an upgrade reaches in-memory nodes.
func (n *Notes) chooseLimit(s Survey, state *engine.Engine) map[string]string {
	safest, ok := s.safestLimit(n.Founders)
	if !ok {
		return nil
	}
	lines := safest.lines()
	maps.DeleteFunc(lines, func(name, value string) bool {
		current, isLogged := logged(state, name)
		isDisputed := !s.IsComplete || slices.ContainsFunc(s.Members, func(m Member) bool {
			return m.limit.lines()[name] != value
		})
		return isLogged && (current != n.Chosen[name] || current == value || isDisputed)
	})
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

// Confirms reports whether the members would choose the limit of f. The shards that an upgrade reaches before the first
// shard need this answer, because their nodes cannot log the choice.
func (s Survey) Confirms(f File) bool {
	safest, ok := s.safestLimit(0)
	return ok && safest == f.limit()
}
