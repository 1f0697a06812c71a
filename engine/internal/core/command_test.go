package core

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
)

func TestLookupFindsCommandsWithoutAllocating(t *testing.T) {
	for _, c := range table.rows {
		for _, name := range []string{c.Name, strings.ToUpper(c.Name), strings.ToUpper(c.Name[:1]) + c.Name[1:]} {
			if Lookup([]byte(name)) != c {
				t.Errorf("Lookup(%q) finds another row", name)
			}
		}
		if Lookup([]byte(c.Name+"x")) == c {
			t.Errorf("Lookup takes more than %s", c.Name)
		}
	}
	for _, name := range []string{"", "nosuch", "se", strings.Repeat("x", 1000), "\x00\xff"} {
		if c := Lookup([]byte(name)); c != nil {
			t.Errorf("Lookup(%q) = %s", name, c.Name)
		}
	}
	name := []byte("GetRange")
	if n := testing.AllocsPerRun(100, func() { Lookup(name) }); n != 0 {
		t.Errorf("Lookup allocates %v times", n)
	}
}

func TestArrangeOrdersCommandsAndRejectsDuplicates(t *testing.T) {
	row := func(name string) *Command { return NewCommand(name, 1, 0) }
	if _, err := Arrange([]*Command{row("get"), row("set"), row("get")}); err == nil {
		t.Error("a second row for GET was taken")
	}
	rows := []*Command{row("b|x"), row("a"), row("b-c"), row("b"), row("c|y"), row("b|a")}
	own := rows[3]
	top, err := Arrange(rows)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range top {
		got = append(got, c.Name)
		for _, sub := range c.Sub {
			got = append(got, sub.Name)
		}
	}
	if want := "a b b|a b|x b-c c c|y"; strings.Join(got, " ") != want {
		t.Errorf("arranged: %s, want %s", strings.Join(got, " "), want)
	}
	if own.Sub != nil {
		t.Error("a row was changed")
	}
}

// isGroup reports whether a command only contains subcommands, and has no handler of its own.
func isGroup(c *Command) bool { return c.Do == nil && !c.IsSub() && Lookup([]byte(c.Name)).Sub != nil }

func TestCommandTableHasFieldsThatDispatchNeeds(t *testing.T) {
	for _, c := range Commands() {
		if c.Do == nil && !isGroup(c) || c.Arity == 0 {
			t.Errorf("%s: the row is not complete", c.Name)
		}
		if c.Flags.Logged() && c.Flags&ReadOnly != 0 {
			t.Errorf("%s: goes through the log and is ReadOnly", c.Name)
		}
		if len(c.Keys) > 0 && !c.Flags.Logged() && c.Flags&ReadOnly == 0 {
			t.Errorf("%s: has keys and neither Write nor ReadOnly", c.Name)
		}
	}
}

// Some properties of a command have no safe default. The test infers from the command's other fields and from its
// syntax that such a property is required, and fails if it is missing.
func TestCommandTableOmitsNoImpliedProperty(t *testing.T) {
	namesDB := regexp.MustCompile(`(?i)\b(db|database|index1)\b`)
	for _, c := range Commands() {
		if isGroup(c) {
			continue
		}
		hasKeys, isHelp := len(c.Keys) > 0, strings.HasSuffix(c.Name, "|help")
		for problem, is := range map[string]bool{
			"has no keys: it needs ForWholeDB, NamingDBs or IgnoresDB": !hasKeys && !isHelp &&
				c.Spread == nil && c.DBs == nil && !c.Has(IgnoresDB|Relays),
			"changes something in no database: it needs ChangesShared or AllDBs": c.Flags.Logged() &&
				c.Has(IgnoresDB) && !c.Has(ChangesShared|AllDBs|Wraps),
			"needs ForWholeDB for its traits":  c.Has(AllDBs|AnyShard|ByCursor) && c.Spread == nil,
			"needs either a Join or ByCursor":  c.Spread != nil && (c.Spread.Join == JoinNone) != c.Has(ByCursor),
			"needs NamingDBs":                  c.DBs == nil && namesDB.MatchString(c.Doc().Syntax),
			"needs DBSpec.InCluster":           c.DBs != nil && c.DBs.InCluster == "",
			"needs KillsScript or ShowsScript": c.Flags&AllowBusy != 0 && !c.Has(KillsScript|ShowsScript),
			"needs running":                    c.Flags&CatScripting != 0 && hasKeys && c.scriptNamedBy == 0,
			"changes whole databases: it needs sentBy": c.Flags&Write != 0 && !hasKeys &&
				!c.Has(ChangesShared) && c.sendEffect == nil,
		} {
			if is {
				t.Errorf("%s %s", c.Name, problem)
			}
		}
	}
}

func TestDBsOf(t *testing.T) {
	for _, test := range []struct {
		line, dbs string
		refused   bool
	}{
		{"GET a", "", false},
		{"SWAPDB 0 2", "0 2", true},
		{"MOVE a 0", "0", true},
		{"MOVE", "", false},
		{"COPY db db REPLACE", "", false},
		{"COPY a b DB 0", "0", false},
		{"COPY a b DB x", "x", false},
		{"COPY a b DB 0 REPLACE db 3 DB", "0 3", true},
	} {
		a := args(test.line)
		c := Lookup(a[0])
		dbs, refusal := bytes.Join(c.DBsOf(a), []byte(" ")), c.RefusedInCluster(a)
		if string(dbs) != test.dbs || (refusal != "") != test.refused {
			t.Errorf("%s: databases %q, in a cluster %q; want %q, %v", test.line, dbs, refusal, test.dbs, test.refused)
		}
	}
}

func TestKeysOf(t *testing.T) {
	sort := Command{Keys: []KeySpec{{Unknown: true}}}
	xread := Command{Keys: []KeySpec{{Keyword: "STREAMS", From: 1, Last: -1, Step: 1, Limit: 2}}}
	zunion := Command{Keys: []KeySpec{{Index: 1, KeyNum: true, FirstKey: 1, Step: 1}}}
	migrate := Command{Keys: []KeySpec{{Index: 3, Step: 1}, {Keyword: "KEYS", From: -2, Last: -1, Step: 1}}}
	for _, test := range []struct {
		cmd        *Command
		line, keys string
		ok         bool
	}{
		{Lookup([]byte("get")), "GET a", "a", true},
		{Lookup([]byte("mset")), "MSET a 1 b 2 c 3", "a b c", true},
		{Lookup([]byte("del")), "DEL a b", "a b", true},
		{Lookup([]byte("copy")), "COPY a b DB 1", "a b", true},
		{Lookup([]byte("dbsize")), "DBSIZE", "", true},
		{&sort, "SORT a", "", true},
		{&xread, "XREAD COUNT 1 streams a b 0 0", "a b", true},
		{&xread, "XREAD COUNT 1", "", true},
		{&zunion, "ZUNION 2 a b WEIGHTS 1 2", "a b", true},
		{&zunion, "ZUNION 3 a b", "", false},
		{&zunion, "ZUNION x a b", "", false},
		{&zunion, "ZUNION -1 a b", "", false},
		{&zunion, "ZUNION 9223372036854775807 a b", "", false},
		{&migrate, "MIGRATE h 1 k 0 10 KEYS a b", "k a b", true},
	} {
		keys, ok := test.cmd.KeysOf(args(test.line), nil)
		var got []string
		for _, k := range keys {
			got = append(got, string(k))
		}
		if ok != test.ok || ok && strings.Join(got, " ") != test.keys {
			t.Errorf("KeysOf(%s) = %q %v, want %q %v", test.line, got, ok, test.keys, test.ok)
		}
	}
}
