package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/entrynames"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Summaries of log entries for operators. They name commands and keys, and never contain a value.

const (
	summaryLines    = 50 // commands that the report of a recovery lists one by one
	summaryKeys     = 4  // keys that are listed for one command
	summaryKeyBytes = 64
)

// droppedWrites is the report of the entries that a recovery drops.
type droppedWrites struct {
	total           int
	firstMs, lastMs int64
	counts          entrynames.Counts
	lines           []string
}

func (d *droppedWrites) add(run []cluster.Entry) {
	for i := range run {
		e := &run[i]
		changes, err := engine.Changes(e.Data)
		for j := range changes {
			name, keys := entrynames.Of(&changes[j])
			d.addCommand(e, changes[j].DB, name, keys)
		}
		if err != nil {
			d.addCommand(e, 0, "(unreadable operation)", nil)
		}
	}
}

func (d *droppedWrites) addCommand(e *cluster.Entry, db int, name string, keys [][]byte) {
	d.total++
	if d.total == 1 {
		d.firstMs = e.UnixMs
	}
	d.lastMs = e.UnixMs
	d.counts.Add(name)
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
		d.counts.List(d.total), strings.Join(d.lines, "\n"))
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
