// Package rename implements the directive rename-command.
package rename

import (
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// Table has the names that rename-command gives to commands. They are for the clients of this node: the log,
// scripts, other nodes and this node's own page use the real ones.
type Table struct{ names engine.Names[*renamed] }

// renamed is what a name means that rename-command has given or taken away.
type renamed struct {
	real    []byte // nil: nothing
	removed bool   // the command of this name has got no other
}

// New reads pairs of a command and its new name, which is "" if there is none. It returns nil if there
// are no pairs.
func New(pairs []string, isCommand func(name string) bool) (*Table, error) {
	if len(pairs) == 0 {
		return nil, nil
	}
	r := &Table{}
	for i := 0; i+1 < len(pairs); i += 2 {
		old, now := pairs[i], strings.ToLower(pairs[i+1])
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

// Apply puts the real name into a request. It reports whether the client may use the name that it sent.
func (r *Table) Apply(args [][]byte) bool {
	c := r.names.Find(args[0])
	if c != nil && c.real != nil {
		args[0] = c.real
	}
	return c == nil || c.real != nil
}

// Removes reports whether no name is left for a command.
func (r *Table) Removes(name string) bool {
	c := r.names.Find([]byte(name))
	return c != nil && c.removed
}
