package core

import (
	"slices"
	"strings"
	"testing"
)

// Only the listed commands may run in a database to which the user has no access.
func TestCommandsNeedAccessToTheirDatabase(t *testing.T) {
	tenant, fault := ParseACLUser("user tenant on ~* &* +@all db=1", nil)
	if fault != "" {
		t.Fatal(fault)
	}
	for _, cmd := range Commands() {
		if cmd.Do == nil {
			continue
		}
		group, sub, _ := strings.Cut(cmd.Name, "|")
		want := DeniedDB
		if sub == "help" || slices.Contains([]string{"script", "function", "swapdb"}, group) {
			want = Allowed
		}
		if got, _ := tenant.Check(0, cmd, args(group+" 1 1 1 1 1")); got != want {
			t.Errorf("%s in database 0: denied for %q, want %q", cmd.Name, got, want)
		}
	}
}

// Version 0.5 let this script drop an index of database 0, so its log must still do that.
func TestSearchInScriptsKeepsToTheDatabasesFromLevel6(t *testing.T) {
	for level, want := range map[int]string{
		5: "+OK\r\n",
		6: "-ERR ACL failure in script: ",
	} {
		n := newNode(t)
		n.batch.Command(0, args("FT.CREATE docs SCHEMA t TEXT"))
		n.batch.SetUser("tenant", nil, strings.Fields("on ~* +@all db=1 (~* +eval db=0)"))
		n.batch.SetLevel(level)
		n.apply()
		n.reply.out = nil
		n.batch.AsUser("tenant")
		n.batch.Command(0, args("EVAL return(redis.call('FT.DROPINDEX','docs')) 0"))
		n.batch.SetLevel(level)
		n.apply()
		if got := string(n.reply.out); !strings.HasPrefix(got, want) {
			t.Errorf("level %d: the script replies %q, want %q", level, got, want)
		}
		if got := n.atLevel(level, "FT._LIST"); strings.Contains(got, "docs") != (level == 6) {
			t.Errorf("level %d: the indexes are %q", level, got)
		}
	}
}
