package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// AnyDB stands for a database that is not known yet: that of a command between MULTI and EXEC,
// where a SELECT may come before it. EXEC checks again.
const AnyDB = -1

// setDB applies a rule about databases, if it is one.
func (s *ACLSelector) setDB(rule string) (is bool, problem string) {
	rule = strings.ToLower(rule)
	list, named := strings.CutPrefix(rule, "db=")
	switch {
	case rule == "alldbs" || rule == "resetdbs":
		s.OnlyDBs, s.DBs = rule == "resetdbs", nil
		return true, ""
	case !named:
		return false, ""
	}
	var dbs []int
	for _, text := range strings.Split(list, ",") {
		db, ok := value.ParseInt([]byte(text))
		if !ok || db < 0 || db > maxACLDB {
			return true, errACLSyntax
		}
		dbs = append(dbs, int(db))
	}
	slices.Sort(dbs)
	s.OnlyDBs, s.DBs = true, slices.Compact(dbs)
	return true, ""
}

const maxACLDB = 1<<31 - 1

// DBsText is the rule about databases; "" if all are allowed.
func (s *ACLSelector) DBsText() string {
	if !s.OnlyDBs {
		return ""
	}
	if len(s.DBs) == 0 {
		return "resetdbs"
	}
	var list []string
	for _, db := range s.DBs {
		list = append(list, strconv.Itoa(db))
	}
	return "db=" + strings.Join(list, ",")
}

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
func (s *ACLSelector) deniedDB(level, db int, cmd *Command, args [][]byte) string {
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
			if is, _ := new(ACLSelector).setDB(strings.Trim(word, "()")); is {
				return aclRuleError(rule, errACLSyntax)
			}
		}
	}
	return ""
}
