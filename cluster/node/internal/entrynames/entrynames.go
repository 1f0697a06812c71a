// Package entrynames names the commands of a log entry for operators.
package entrynames

import (
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// namesMax is the most different command names that In lists.
const namesMax = 12

// Of returns the name of a change, and its keys. The name comes from the command table, not from the client.
func Of(c *engine.Change) (name string, keys [][]byte) {
	switch {
	case len(c.Args) == 0:
		return "(empty command)", nil
	case c.Links:
		return "(vector graph update)", c.Args[:1]
	}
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

// Counts counts commands by name, in the order of their first appearance.
type Counts struct {
	names  []string
	counts map[string]int
}

// Add counts one command.
func (c *Counts) Add(name string) {
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[name]++
	if c.counts[name] == 1 {
		c.names = append(c.names, name)
	}
}

// List returns up to limit names, such as "SET (3), EVAL".
func (c *Counts) List(limit int) string {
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

// In names the commands in an entry's data. It omits their keys, which can be secrets such as session IDs.
func In(data []byte) string {
	changes, err := engine.Changes(data)
	var counts Counts
	for i := range changes {
		name, _ := Of(&changes[i])
		counts.Add(name)
	}
	if err != nil {
		counts.Add("(unreadable operation)")
	}
	if len(counts.names) == 0 {
		return "(no command: expiry or other internal work)"
	}
	return counts.List(namesMax)
}
