package resp

import (
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// renameTable maps the command names set by rename-command to the real names. Renaming applies only to this node's
// clients: the log, other nodes and the web console use the real names. Scripts follow script-hidden-commands.
type renameTable struct{ names engine.Names[*renamedCommand] }

// renamedCommand is the table entry for a command name that rename-command has introduced or disabled.
type renamedCommand struct {
	real    []byte // real is the original name for a new name, and nil for a disabled name.
	removed bool   // removed is true if the command was disabled without getting a new name.
}

// newRenameTable builds a renameTable from alternating command names and new names. A new name of two quote characters
// ("") disables the command. newRenameTable returns nil if pairs is empty.
func newRenameTable(pairs []string, isCommand func(name string) bool) (*renameTable, error) {
	if len(pairs) == 0 {
		return nil, nil
	}

	r := &renameTable{}
	for i := 0; i+1 < len(pairs); i += 2 {
		old := pairs[i]
		newName := strings.ToLower(pairs[i+1])
		name := strings.ToLower(old)
		if known := r.names.Find([]byte(old)); !isCommand(old) || known != nil {
			return nil, fmt.Errorf("rename-command: there is no command '%s'", old)
		}

		// An entry without a real name makes the old name unknown to clients.
		r.names.Add(name, &renamedCommand{removed: newName == `""`})
		if newName == `""` {
			continue
		}
		if isCommand(newName) || r.names.Find([]byte(newName)) != nil {
			return nil, fmt.Errorf("rename-command: the name '%s' is already in use", newName)
		}
		r.names.Add(newName, &renamedCommand{real: []byte(name)})
	}
	return r, nil
}

// checkHiddenCommands refuses a value of script-hidden-commands with a word that is not the original name of a command.
// Such a word would hide nothing, and might be a secret new name.
func (s *Server) checkHiddenCommands(names string) error {
	for name := range strings.FieldsSeq(names) {
		if s.table.find([]byte(name)) == nil {
			return fmt.Errorf("%s: there is no command '%.64s': give the original names, without subcommands",
				config.ScriptHiddenCommands.Name(), name)
		}
	}
	return nil
}

// apply replaces args[0] with the command's original name if the client has used a name from rename-command. The
// result is false if the client has used the original name of a renamed or disabled command.
func (r *renameTable) apply(args [][]byte) bool {
	c := r.names.Find(args[0])
	if c != nil && c.real != nil {
		args[0] = c.real
	}
	return c == nil || c.real != nil
}

// isDisabled reports whether rename-command has disabled the command without giving it a new name.
func (r *renameTable) isDisabled(name string) bool {
	c := r.names.Find([]byte(name))
	return c != nil && c.removed
}
