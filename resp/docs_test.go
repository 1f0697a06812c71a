package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// TestEveryCommandIsDocumented: commands.txt has an entry for each command, and
// no other but those of DEBUG.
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

// TestScriptsRejectSessionCommandsAsNotAllowed: the engine refuses in a script what a session
// runs, rather than that it has never heard of it.
func TestScriptsRejectSessionCommandsAsNotAllowed(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.srv.table.each(func(cmd *command) {
		if cmd.isSub || cmd.row.Flags&engine.NoScript == 0 && (cmd.subs == nil || cmd.subs[0].row.Flags&engine.NoScript == 0) {
			return
		}
		if got := c.do("EVAL", "return redis.pcall('"+cmd.name+"', 'x')", "0"); strings.Contains(got, "Unknown Redis command") && cmd.subs == nil {
			t.Errorf("%s in a script: %s", cmd.name, got)
		}
	})
}
