package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/rights"
)

// AnyDB is passed to an ACL check when the database is not known yet. This applies to a command that is queued after
// MULTI, because a queued SELECT may precede it. EXEC repeats the check with the real database.
const AnyDB = -1

// usesSelectedDB reports whether the command needs ACL access to the selected database at the given feature level.
// From level 6, every command needs that access unless its definition opts out, so that a new command cannot bypass
// database restrictions by accident.
func (c *Command) usesSelectedDB(level int) bool {
	switch {
	case len(c.Keys) > 0:
		return true
	case c.DBs != nil: // SELECT and SWAPDB use only the databases that they name
		return false
	case level < feature.KeylessCommandsNeedDatabase:
		return c.Categories()&CatKeyspace != 0
	}
	return !c.Has(IgnoresDB) && !strings.HasSuffix(c.Name, "|help")
}

// deniedDB returns the first database that the command uses and the selector forbids, or "" if all are allowed. db is
// the selected database.
func deniedDB(s *ACLSelector, level, db int, cmd *Command, args [][]byte) string {
	if !s.OnlyDBs {
		return ""
	}
	if cmd.Has(AllDBs) {
		return "all"
	}
	var uses []string
	if cmd.usesSelectedDB(level) {
		uses = []string{strconv.Itoa(db)}
	}
	for _, arg := range cmd.DBsOf(args) {
		uses = append(uses, string(arg))
	}
	for _, text := range uses {
		n, err := strconv.Atoi(text)
		if err != nil || n != AnyDB && !slices.Contains(s.DBs, n) {
			return text
		}
	}
	return ""
}

// tooNewRules returns a syntax error if the ACL rules refer to databases while the feature level is below 2, because
// some nodes may not support such rules yet. Otherwise it returns "".
func tooNewRules(level int, rules []string) Error {
	if level >= feature.DatabaseRules {
		return ""
	}
	for _, rule := range rules {
		for _, word := range aclWords(rule) {
			if rights.IsAboutDBs(strings.Trim(word, "()")) {
				return aclRuleError(rule, errACLSyntax)
			}
		}
	}
	return ""
}
