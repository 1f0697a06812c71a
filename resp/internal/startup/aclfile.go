package startup

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// The lines of an aclfile are those that acl.ReadFile returns, so each has the form of engine.ACLUser.Describe.

// HasDefaultUser reports whether an aclfile describes the user default.
func HasDefaultUser(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "user default ") })
}

// MatchesFile reports whether loading an aclfile would leave the users unchanged.
func MatchesFile(users []*engine.ACLUser, lines []string) bool {
	var current []string
	for _, user := range users {
		if user.Name != "default" || HasDefaultUser(lines) {
			current = append(current, user.Describe())
		}
	}
	slices.Sort(current)
	return slices.Equal(current, slices.Sorted(slices.Values(lines)))
}
