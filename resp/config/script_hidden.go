package config

import (
	"slices"
	"strings"
)

// rename-command applies to one node, but scripts run on all nodes, so they need the cluster-wide list
// script-hidden-commands. That list has only the original names, because the new names are secrets that must not enter
// the log.

// checkCommandNames returns a list of commands in its canonical form, so that the nodes' values are equal regardless of
// order and case. The server checks that the commands exist.
func checkCommandNames(v string) (string, error) { return sortedNames(v), nil }

func sortedNames(list string) string {
	return strings.Join(slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ToLower(list)))), " ")
}

// renamedCommands returns the original names in rename-command as a value of script-hidden-commands.
func (c *Config) renamedCommands() string {
	var names []string
	for pair := range slices.Chunk(c.Words(RenameCommand), 2) {
		names = append(names, pair[0])
	}
	return sortedNames(strings.Join(names, " "))
}

// hideRenamedCommands derives script-hidden-commands from rename-command, unless the configuration gives a value.
func (l *loader) hideRenamedCommands() {
	l.derivesHiddenCommands = !l.Given(ScriptHiddenCommands)
	if names := l.renamedCommands(); names != "" && l.derivesHiddenCommands {
		l.values[ScriptHiddenCommands.name] = names
		l.given[ScriptHiddenCommands.name] = true
	}
}

// isDerived reports whether the next start gives a directive its current value without a line. CONFIG REWRITE must add
// no such line, because later renames would then stay open to scripts.
func (c *Config) isDerived(name string) bool {
	return name == ScriptHiddenCommands.name && c.derivesHiddenCommands && c.values[name] == c.renamedCommands()
}
