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

// deniedDB returns the first database that a command in db uses and the selector does not allow;
// "": there is none.
func (s *ACLSelector) deniedDB(cmd *Command, db int, args [][]byte) string {
	if !s.OnlyDBs {
		return ""
	}
	if cmd.Has(AllDBs) {
		return "all"
	}
	var uses []string
	if len(cmd.Keys) > 0 || cmd.DBs == nil && cmd.Categories()&CatKeyspace != 0 {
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
