package config

import (
	"os"
	"testing"
)

func TestHiddenCommandsFollowTheRenames(t *testing.T) {
	const renames = "rename-command KEYS sesame\nrename-command FlushAll \"\"\n"
	for s, want := range map[start]string{
		{}:              "",
		{file: renames}: "flushall keys",
		{file: renames, flags: "--rename-command|keys|x"}:          "flushall keys",
		{file: renames + `script-hidden-commands ""`}:              "",
		{file: "script-hidden-commands SET del set\n" + renames}:   "del set",
		{file: renames, env: "FOXTAIL_SCRIPT_HIDDEN_COMMANDS=DEL"}: "del",
	} {
		c, _, err := s.load(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Str(ScriptHiddenCommands); got != want {
			t.Errorf("%+v: got %q, want %q", s, got, want)
		}
	}
}

// A node sets the directive while it replays the log. A line with the derived value would ignore later renames.
func TestRewriteAddsNoLineForDerivedHiddenCommands(t *testing.T) {
	const file = "rename-command KEYS sesame\n"
	for value, added := range map[string]string{
		"keys": "", "": rewriteSignature + "\nscript-hidden-commands \"\"\n",
	} {
		c, _, err := start{file: file}.load(t)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Set([]Pair{{ScriptHiddenCommands.name, value}}); err != nil {
			t.Fatal(err)
		}
		if err := c.Rewrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(c.File()); err != nil || string(got) != file+added {
			t.Errorf("with the value %q, the file is %q, %v", value, got, err)
		}
	}
}
