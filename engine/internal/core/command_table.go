package core

import (
	"fmt"
	"slices"
	"strings"
)

// registeredCommands lists every registered command and subcommand. Seal sorts the list by name.
var registeredCommands []*Command

// table is the command table: the top-level commands sorted by name, and a hash table for looking them up.
var table struct {
	rows  []*Command
	names Names[*Command]
}

// Seal builds the command table from the registered commands. Package engine calls Seal once, after all command
// packages are initialized. No command can be added afterwards.
func Seal() {
	var err error
	if table.rows, err = Arrange(registeredCommands); err != nil {
		panic(err) // must not reach a running server
	}
	for _, c := range table.rows {
		table.names.Add(c.Name, c)
	}
}

// Arrange sorts commands by name, attaches subcommands to their parents, and returns the top-level commands. It
// creates missing parents. A duplicate name is an error.
func Arrange(rows []*Command) ([]*Command, error) {
	sortKeys := make(map[*Command]string, len(rows))
	for _, c := range rows {
		sortKeys[c] = strings.ReplaceAll(c.Name, "|", " ") // A space sorts before "-" and letters.
	}
	slices.SortFunc(rows, func(a, b *Command) int { return strings.Compare(sortKeys[a], sortKeys[b]) })

	var topLevel []*Command
	for i, c := range rows {
		if i > 0 && c.Name == rows[i-1].Name {
			return nil, fmt.Errorf("command %s has two rows", c.Name)
		}
		name, _, isSub := strings.Cut(c.Name, "|")
		if !isSub {
			topLevel = append(topLevel, c)
			continue
		}

		// After the sort, a parent directly precedes its subcommands. A created parent requires at least a subcommand
		// (arity -2).
		last := len(topLevel) - 1
		if last < 0 || topLevel[last].Name != name {
			topLevel = append(topLevel, &Command{Name: name, Arity: -2})
			last++
		} else if topLevel[last].Sub == nil {
			parent := *topLevel[last] // The parent is copied, so that the caller's Command stays unchanged.
			topLevel[last] = &parent
		}
		topLevel[last].Sub = append(topLevel[last].Sub, c)
	}
	return topLevel, nil
}

// Names is a fixed-size hash table keyed by case-insensitive command name. It uses open addressing.
type Names[T any] struct {
	slots [1 << 10]struct {
		name  string
		value T
	}
	longest int // the length of the longest name; Find rejects a longer name without hashing it
}

// Add puts a value under a name that is not taken.
func (n *Names[T]) Add(name string, value T) {
	i := nameHash([]byte(name)) % len(n.slots)
	for n.slots[i].name != "" {
		i = (i + 1) % len(n.slots)
	}
	n.slots[i].name, n.slots[i].value = name, value
	n.longest = max(n.longest, len(name))
}

// Find returns the value of a name, or the zero value.
func (n *Names[T]) Find(name []byte) (value T) {
	if len(name) > n.longest {
		return value
	}
	for i := nameHash(name) % len(n.slots); n.slots[i].name != ""; i = (i + 1) % len(n.slots) {
		if EqualFold(name, n.slots[i].name) {
			return n.slots[i].value
		}
	}
	return value
}

// nameHash hashes a name without regard to case (FNV-1a over folded bytes).
func nameHash(name []byte) int {
	h := uint32(2166136261)
	for _, c := range name {
		h = (h ^ uint32(c|0x20)) * 16777619
	}
	return int(h>>16 ^ h)
}

// NameMax is the length to which an error or a lookup shortens a command name. No original name is longer.
const NameMax = 32

// Lookup returns the command with a case-insensitive name, or nil. It also finds commands that the current feature
// level does not enable yet.
func Lookup(name []byte) *Command { return table.names.Find(name) }

// LookupSub finds a subcommand by its name in any case.
func LookupSub(parent *Command, name []byte) *Command {
	for _, c := range parent.Sub {
		if EqualFold(name, c.Name[len(parent.Name)+1:]) {
			return c
		}
	}
	return nil
}

// Resolve returns the command or subcommand that args invokes. It returns an error if the command is unknown at the
// current feature level, or the number of arguments is wrong.
func (e *Engine) Resolve(args [][]byte) (*Command, Error) { return e.entry.resolveCommand(args) }

func (en *currentEntry) resolveCommand(args [][]byte) (*Command, Error) {
	return resolveAtLevel(en.level, args)
}

// resolveAtLevel returns the command or subcommand that args invokes. It returns an error if the command does not exist
// at the given feature level, or if the number of arguments is wrong.
func resolveAtLevel(level int, args [][]byte) (*Command, Error) {
	if len(args) == 0 {
		return nil, "ERR empty command"
	}
	cmd := Lookup(args[0])
	if cmd == nil || cmd.sinceLevel > level {
		return nil, UnknownCommand(args)
	}
	if cmd.Sub != nil && len(args) > 1 {
		sub := LookupSub(cmd, args[1])
		if sub == nil || sub.sinceLevel > level {
			return nil, UnknownSubcommand(cmd, args)
		}
		cmd = sub
	}
	if !cmd.ArityOK(len(args)) {
		return nil, errArity(cmd)
	}
	return cmd, ""
}

// Commands returns all registered commands and subcommands, sorted by name.
func Commands() []*Command { return registeredCommands }
