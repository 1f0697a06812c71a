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
// member stands for that member until another member takes the name, so that a removal can be repeated. The earlier
// name of a renamed member stands for no node. A word that is no name is returned unchanged, because this copy of the
// metadata may lack the newest member. The error wraps ErrAmbiguousName, and lists the candidates.
func (m *State) Resolve(word string) (id string, err error) {
	records := slices.Clone(m.Nodes)
	for _, r := range m.Leaving {
		records = append(records, r.NodeRecord)
	}

	var named NodeRecord
	if i := slices.IndexFunc(records, func(r NodeRecord) bool { return r.Name == word }); i >= 0 && word != "" {
		named = records[i]
	} else if formerID, isFormer := m.FormerNames[word]; isFormer && m.ByID(word) == nil && m.ByID(formerID) == nil {
		named = NodeRecord{ID: formerID}
	} else {
		return word, nil
	}

	candidates := []string{m.describe(named.ID)}
	for _, r := range records {
		// Nodes that share a machine are told apart by their names, even if one of the names is that of the machine.
		isNamedNeighbor := r.Name != "" && r.Addr.Host == named.Addr.Host
		if r.ID != named.ID && (r.Name == word || r.ID == word || r.isAtHost(word) && !isNamedNeighbor) {
			candidates = append(candidates, m.describe(r.ID))
		}
	}
	if len(candidates) > 1 {
		return "", ambiguousName(word, candidates...)
	}
	return named.ID, nil
}

// ResolveForDismissal is like Resolve, but also refuses a name that an earlier member has had. A removal or a demotion
// that was meant for the earlier member may be repeated or come late, and must not hit the successor (invariant N7).
//
// Below FormerNamesLevel every name is refused, because the end of its member would leave no record. The command could
// then be repeated after the level has risen, and would find only the successor.
func (m *State) ResolveForDismissal(word string) (id string, err error) {
	id, err = m.Resolve(word)
	if err != nil || id == word {
		return id, err
	}

	if m.Level < FormerNamesLevel {
		return "", fmt.Errorf("%w: below feature level %d, a name does not tell a member from its successor; use the "+
			"ID %s", ErrAmbiguousName, FormerNamesLevel, m.describe(id))
	}
	switch formerID, isReused := m.FormerNames[word]; {
	case isReused && formerID != id:
		return "", ambiguousName(word, m.describe(id), m.describe(formerID))
	case isReused && m.ByID(id) != nil: // The member has returned to its name, which others may have had before.
		return "", ambiguousName(word, m.describe(id), "an earlier holder of the name")
	}
	return id, nil
}

func ambiguousName(name string, candidates ...string) error {
	return fmt.Errorf("%w: %s can mean %s; use the ID", ErrAmbiguousName, name, strings.Join(candidates, " or "))
}

// describe returns the ID of a member or a former member, with the facts by which an operator recognizes the node.
func (m *State) describe(id string) string {
	r := m.ByID(id)
	if r == nil {
		return id + " (a former member)"
	}
	return fmt.Sprintf("%s (the member at %s)", id, r.Addr.Client())
}

// isAtHost reports whether name is the member's host, with or without the domain.
func (r *NodeRecord) isAtHost(name string) bool {
	_, err := netip.ParseAddr(r.Addr.Host)
	isHostName := err != nil
	return r.Addr.Host == name || isHostName && strings.HasPrefix(r.Addr.Host, name+".")
}

// noteFormerName records the name of a member that gives the name up, because it leaves or is renamed.
func (m *State) noteFormerName(r *NodeRecord) {
	if r.Name == "" || m.Level < FormerNamesLevel {
		return
	}
	if m.FormerNames == nil {
		m.FormerNames = map[string]string{}
	}
	m.FormerNames[r.Name] = r.ID
}
