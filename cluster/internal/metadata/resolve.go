package metadata

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// FormerNamesLevel is the first feature level with Record.FormerNames.
const FormerNamesLevel = 16

// Resolve returns the ID of the node that an operator means by word, which is an ID or a name. The name of a former
// member stands for that member until another member takes the name, so that a removal can be repeated. A word that is
// no name is returned unchanged, because this copy of the metadata may lack the newest member. The error wraps
// ErrAmbiguousName, and lists the candidates.
func (m *State) Resolve(word string) (id string, err error) {
	records := slices.Clone(m.Nodes)
	for _, r := range m.Leaving {
		records = append(records, r.NodeRecord)
	}

	var named NodeRecord
	if i := slices.IndexFunc(records, func(r NodeRecord) bool { return r.Name == word }); i >= 0 && word != "" {
		named = records[i]
	} else if formerID, isFormer := m.FormerNames[word]; isFormer && m.ByID(word) == nil {
		named = NodeRecord{ID: formerID}
	} else {
		return word, nil
	}

	candidates := []string{m.describe(&named)}
	for _, r := range records {
		// Nodes that share a machine are told apart by their names, even if one of the names is that of the machine.
		isNamedNeighbor := r.Name != "" && r.Addr.Host == named.Addr.Host
		if r.ID != named.ID && (r.Name == word || r.ID == word || r.isAtHost(word) && !isNamedNeighbor) {
			candidates = append(candidates, m.describe(&r))
		}
	}
	if len(candidates) > 1 {
		return "", fmt.Errorf("%w: %s can mean %s; use the ID", ErrAmbiguousName, word,
			strings.Join(candidates, " or "))
	}
	return named.ID, nil
}

// ResolveForDismissal is like Resolve, but also refuses a name that an earlier member has had. A removal or a demotion
// that was meant for the earlier member may be repeated or come late, and must not hit the successor (invariant N4).
func (m *State) ResolveForDismissal(word string) (id string, err error) {
	id, err = m.Resolve(word)
	r := m.ByName(word)
	if err != nil || r == nil {
		return id, err
	}

	if formerID, isReused := m.FormerNames[word]; isReused {
		return "", fmt.Errorf("%w: %s can mean %s or %s; use the ID", ErrAmbiguousName, word, m.describe(r),
			m.describe(&NodeRecord{ID: formerID}))
	}
	// Without the former names, every removed member that has joined before r may have had the name.
	isEarlier := func(number uint64) bool { return number < r.Number }
	if m.Level < FormerNamesLevel && slices.ContainsFunc(m.Removed, isEarlier) {
		return "", fmt.Errorf("%w: %s can mean %s or a former member, whose name is not recorded below feature "+
			"level %d; use the ID", ErrAmbiguousName, word, m.describe(r), FormerNamesLevel)
	}
	return id, nil
}

// describe returns the ID of a member or a former member, with the facts by which an operator recognizes the node.
func (m *State) describe(r *NodeRecord) string {
	if m.ByID(r.ID) == nil {
		return r.ID + " (a former member)"
	}
	return fmt.Sprintf("%s (the member at %s)", r.ID, r.Addr.Client())
}

// isAtHost reports whether name is the member's host, with or without the domain.
func (r *NodeRecord) isAtHost(name string) bool {
	_, err := netip.ParseAddr(r.Addr.Host)
	isHostName := err != nil
	return r.Addr.Host == name || isHostName && strings.HasPrefix(r.Addr.Host, name+".")
}

// noteFormerName records the name of a member whose membership ends.
func (m *State) noteFormerName(r *NodeRecord) {
	if r.Name == "" || m.Level < FormerNamesLevel {
		return
	}
	if m.FormerNames == nil {
		m.FormerNames = map[string]string{}
	}
	m.FormerNames[r.Name] = r.ID
}
