package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Summaries of log entries for operators. They name commands and keys, and never contain a value.

const (
	summaryNames    = 12 // different command names that commandsIn lists
	summaryLines    = 50 // commands that the report of a recovery lists one by one
	summaryKeys     = 4  // keys that are listed for one command
	summaryKeyBytes = 64
)

// describeChange returns the command name and the keys of one operation in a log entry. The name comes from the command
// table, not from the client.
func describeChange(c *engine.Change) (name string, keys [][]byte) {
	switch {
	case len(c.Args) == 0:
		return "(empty command)", nil
	case c.Links:
		return "(vector graph update)", c.Args[:1]
	}

	// The client's command may follow the prefix "ONCE session number", or a three-word prefix with which another shard
	// has relayed the command.
	args, _ := engine.SplitOnce(c.Args)
	cmd := engine.Lookup(args[0])
	if cmd != nil && cmd.Has(engine.Relays) && len(args) > 3 {
		args, _ = engine.Relayed(args)
		cmd = engine.Lookup(args[0])
	}
	if cmd == nil {
		return "(unknown command)", nil
	}
	keys, _ = cmd.KeysOf(args, nil) // a command with invalid arguments has no keys
	return strings.ToUpper(cmd.Name), keys
}

// commandCounts counts commands by name, in the order of their first appearance.
type commandCounts struct {
	names  []string
	counts map[string]int
}

// add counts one command.
func (c *commandCounts) add(name string) {
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[name]++
	if c.counts[name] == 1 {
		c.names = append(c.names, name)
	}
}

// list returns up to limit names, such as "SET (3), EVAL".
func (c *commandCounts) list(limit int) string {
	var parts []string
	for i, name := range c.names {
		if i == limit {
			parts = append(parts, fmt.Sprintf("and %d others", len(c.names)-i))
			break
		}
		if n := c.counts[name]; n > 1 {
			name = fmt.Sprintf("%s (%d)", name, n)
		}
		parts = append(parts, name)
	}
	return strings.Join(parts, ", ")
}

// commandsIn names the commands in an entry's data, and their users other than default, as in "EVAL by shop". It omits
// their keys, which can be secrets such as session IDs.
func commandsIn(data []byte) string {
	changes, err := engine.Changes(data)
	var counts commandCounts
	for i := range changes {
		name, _ := describeChange(&changes[i])
		if user := changes[i].Sender; user != "" && user != "default" {
			name += " by " + user
		}
		counts.add(name)
	}
	if err != nil {
		counts.add("(unreadable operation)")
	}
	if len(counts.names) == 0 {
		return "(no command: expiry or other internal work)"
	}
	return counts.list(summaryNames)
}

// droppedWrites is the report of the entries that a recovery drops.
type droppedWrites struct {
	total           int
	firstMs, lastMs int64
	counts          commandCounts
	lines           []string
}

// add adds the commands in the given entries to the report.
func (d *droppedWrites) add(entries []cluster.Entry) {
	for i := range entries {
		e := &entries[i]
		changes, err := engine.Changes(e.Data)
		for j := range changes {
			name, keys := describeChange(&changes[j])
			d.addCommand(e, changes[j].DB, name, keys)
		}
		if err != nil {
			d.addCommand(e, 0, "(unreadable operation)", nil)
		}
	}
}

// addCommand counts one command of the entry e. Each of the first summaryLines commands also gets a line with its first
// keys, of which long ones are shortened.
func (d *droppedWrites) addCommand(e *cluster.Entry, db int, name string, keys [][]byte) {
	d.total++
	if d.total == 1 {
		d.firstMs = e.UnixMs
	}
	d.lastMs = e.UnixMs
	d.counts.add(name)
	if len(d.lines) == summaryLines {
		return
	}
	line := fmt.Appendf(nil, "  entry %d  %s  db %d  %s", e.Index, utcTime(e.UnixMs), db, name)
	for i, key := range keys {
		if i == summaryKeys {
			line = fmt.Appendf(line, " and %d more keys", len(keys)-i)
			break
		}
		line = wire.AppendQuoted(append(line, ' '), key[:min(len(key), summaryKeyBytes)])
		if len(key) > summaryKeyBytes {
			line = append(line, "..."...)
		}
	}
	d.lines = append(d.lines, string(line))
}

// String returns the number, the times and the names of all commands, and then the first commands with their keys.
func (d *droppedWrites) String() string {
	if d.total == 0 {
		return "no commands\n"
	}
	noun := "commands"
	if d.total == 1 {
		noun = "command"
	}
	text := fmt.Sprintf("%d %s from %s to %s: %s\n%s\n", d.total, noun, utcTime(d.firstMs), utcTime(d.lastMs),
		d.counts.list(d.total), strings.Join(d.lines, "\n"))
	if more := d.total - len(d.lines); more > 0 {
		text += fmt.Sprintf("  and %d more, which foxtail log lists\n", more)
	}
	return text
}

func utcTime(unixMs int64) string { return time.UnixMilli(unixMs).UTC().Format(time.DateTime + " UTC") }

// hasClientWrite reports whether the data of a log entry has a command, or cannot be read. Sweeps of expired keys,
// verdicts on scripts and edits of vector graphs are no commands.
func hasClientWrite(data []byte) bool {
	changes, err := engine.Changes(data)
	return err != nil || slices.ContainsFunc(changes, func(c engine.Change) bool { return !c.Links })
}
