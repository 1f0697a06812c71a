package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/rights"
)

// AnyDB stands for a database that is not known yet: that of a command between MULTI and EXEC,
// where a SELECT may come before it. EXEC checks again.
const AnyDB = -1

// usesSelectedDB reports whether the command needs access to the selected database, by the rules of a feature level.
// From level 6 the answer is yes unless the row says otherwise, so a new row cannot escape the rules about databases.
func (c *Command) usesSelectedDB(level int) bool {
	switch {
	case len(c.Keys) > 0:
		return true
	case c.DBs != nil: // SELECT and SWAPDB use only the databases that they name
		return false
	case level < 6:
		return c.Categories()&CatKeyspace != 0
	}
	return !c.Has(IgnoresDB) && !strings.HasSuffix(c.Name, "|help")
}

// deniedDB returns the first database that a command in db uses and the selector does not allow;
// "": there is none.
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

// tooNewRules returns the error for rules that not all nodes know yet.
func tooNewRules(level int, rules []string) Error {
	if level >= 2 {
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
