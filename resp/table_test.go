package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// The command table is the only source of a command's properties, so a forgotten flag would go unnoticed. This test
// checks each row's flags against what its other flags imply.
func TestCommandTableFlagsAreConsistent(t *testing.T) {
	const channels = engine.NamesChannel | engine.NamesChannels | engine.NamesPatterns
	newHarness(t).srv.table.each(func(cmd *command) {
		row := cmd.row
		subscribes := row.Flags&engine.PubSub != 0 && row.Flags&repliesByPush != 0 && !row.ArityOK(1)
		if (subscribes || row.Flags&publishes != 0) != row.Has(channels) {
			t.Errorf("%s: a user's rights must be checked for the channels that it names, and only these", cmd.name)
		}
		if row.Flags&selectsDB != 0 && row.DBs == nil {
			t.Errorf("%s does not say which database it names", cmd.name)
		}
		if row.DBs != nil && row.DBs.InCluster == "" {
			t.Errorf("%s has no reply for clients of Redis Cluster", cmd.name)
		}
		isJoined := cmd.isRelayed() || row.Has(engine.ByCursor)
		// The session runs FT.CURSOR itself, and only scripts use the Spread field of its row.
		if row.Spread != nil && cmd.name != cursorCommand &&
			(!cmd.usesSelectedDB || !isJoined && joinFuncs[row.Spread.Join] == nil) {
			t.Errorf("%s: the replies of several shards can't become one", cmd.name)
		}
		if slices.ContainsFunc(row.Keys, func(k engine.KeySpec) bool { return k.Flags&engine.KeyNotKey == 0 }) &&
			// A write without the flag data is one that the session only refuses.
			!cmd.usesSelectedDB && row.Flags&engine.Write == 0 {
			t.Errorf("%s has keys, and does not run where they are", cmd.name)
		}
	})
}

// Anyone who can reach the Sentinel port can use these commands, so adding one must be a deliberate decision.
func TestSentinelPortExposesOnlyListedCommands(t *testing.T) {
	var there, open []string
	newHarness(t).srv.sentinel.table.each(func(cmd *command) {
		if !cmd.isSub {
			there = append(there, cmd.name)
		}
		if cmd.sentinelAccess == sentinelForAll && !strings.HasPrefix(cmd.name, "sentinel|") {
			open = append(open, cmd.name)
		}
	})
	want := "acl auth client command hello info ping psubscribe punsubscribe quit reset role subscribe unsubscribe"
	if got := strings.Join(there, " "); got != want+" sentinel" {
		t.Errorf("there are %s", got)
	}
	want = "client|maint_notifications client|setinfo client|setname hello ping psubscribe punsubscribe role"
	if got := strings.Join(open, " "); got != want+" subscribe unsubscribe" {
		t.Errorf("no password is needed for %s", got)
	}
}

// commands.txt must have an entry for every command, and no other entries except for the subcommands of DEBUG.
func TestEveryCommandIsDocumented(t *testing.T) {
	table, err := newTable()
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	table.each(func(cmd *command) {
		known[cmd.name] = true
		if d := engine.DocOf(cmd.name); d == nil || d.Summary == "" || d.Since == "" || d.Group == "" {
			t.Errorf("%s: commands.txt does not say what it does, or since when", cmd.name)
		} else if len(d.KeyNotes) > len(cmd.row.Keys) {
			t.Errorf("%s: more notes than key specifications", cmd.name)
		}
	})
	for _, d := range engine.Docs() {
		if !known[d.Name] && !strings.HasPrefix(d.Name, "debug|") {
			t.Errorf("commands.txt has %s, which is no command", d.Name)
		}
	}
}

// A script that calls a session command must get the error that the command is not allowed in scripts, not that the
// command is unknown.
func TestScriptsRejectSessionCommandsAsNotAllowed(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.srv.table.each(func(cmd *command) {
		if cmd.isSub ||
			cmd.row.Flags&engine.NoScript == 0 && (cmd.subs == nil || cmd.subs[0].row.Flags&engine.NoScript == 0) {
			return
		}
		if got := c.do("EVAL", "return redis.pcall('"+cmd.name+"', 'x')", "0"); strings.Contains(got,
			"Unknown Redis command") && cmd.subs == nil {
			t.Errorf("%s in a script: %s", cmd.name, got)
		}
	})
}
