// Package rename implements the directive rename-command.
package rename

import (
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// Table maps the command names set by rename-command to the real names. Renaming applies only to this node's clients:
// the log, scripts, other nodes and the web console use the real names.
type Table struct{ names engine.Names[*renamed] }

// renamed is the table entry for a command name that rename-command has introduced or disabled.
type renamed struct {
	real    []byte // real is the original name for a new name, and nil for a disabled name.
	removed bool   // removed is true if the command was disabled without getting a new name.
}

// New builds a Table from alternating command names and new names. A new name of two quote characters ("") disables
// the command. New returns nil if pairs is empty.
func New(pairs []string, isCommand func(name string) bool) (*Table, error) {
	if len(pairs) == 0 {
		return nil, nil
	}
	r := &Table{}
	for i := 0; i+1 < len(pairs); i += 2 {
		old := pairs[i]
		now := strings.ToLower(pairs[i+1])
		name := strings.ToLower(old)
		if known := r.names.Find([]byte(old)); !isCommand(old) || known != nil {
			return nil, fmt.Errorf("rename-command: there is no command '%s'", old)
		}
		r.names.Add(name, &renamed{removed: now == `""`})
		if now == `""` {
			continue
		}
		if isCommand(now) || r.names.Find([]byte(now)) != nil || len(now) > engine.NameMax {
			return nil, fmt.Errorf("rename-command: the name '%s' is already in use, or too long", now)
		}
		r.names.Add(now, &renamed{real: []byte(name)})
	}
	return r, nil
}

// Apply replaces args[0] with the command's original name if the client has used a name from rename-command. The
// result is false if the client has used the original name of a renamed or disabled command.
func (r *Table) Apply(args [][]byte) bool {
	c := r.names.Find(args[0])
	if c != nil && c.real != nil {
		args[0] = c.real
	}
	return c == nil || c.real != nil
}

// Removes reports whether rename-command has disabled the command without giving it a new name.
func (r *Table) Removes(name string) bool {
	c := r.names.Find([]byte(name))
	return c != nil && c.removed
}
