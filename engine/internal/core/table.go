package core

import (
	"fmt"
	"slices"
	"strings"
)

// rows has every row that the core and the command families have registered. Seal sorts the rows by name.
var rows []*Command

// table has the rows in order, and finds them.
var table struct {
	rows  []*Command
	names Names[*Command]
}

// Seal builds the command table from the registered rows. Package engine calls Seal once, after all command families
// are initialized. Afterwards no row can be added.
func Seal() {
	var err error
	if table.rows, err = Arrange(rows); err != nil {
		panic(err) // must not reach a running server
	}
	for _, c := range table.rows {
		table.names.Add(c.Name, c)
	}
}

// Arrange sorts rows by name and puts subcommands into their commands, which it
// makes where there is no row. Two rows of one name are an error.
func Arrange(rows []*Command) ([]*Command, error) {
	key := func(c *Command) string { return strings.ReplaceAll(c.Name, "|", " ") } // before "-" and letters
	slices.SortFunc(rows, func(a, b *Command) int { return strings.Compare(key(a), key(b)) })
	var top []*Command
	for i, c := range rows {
		if i > 0 && c.Name == rows[i-1].Name {
			return nil, fmt.Errorf("command %s has two rows", c.Name)
		}
		name, _, isSub := strings.Cut(c.Name, "|")
		if !isSub {
			top = append(top, c)
			continue
		}
		last := len(top) - 1
		if last < 0 || top[last].Name != name {
			top = append(top, &Command{Name: name, Arity: -2})
			last++
		} else if top[last].Sub == nil {
			own := *top[last] // the row is not to be changed
			top[last] = &own
		}
		top[last].Sub = append(top[last].Sub, c)
	}
	return top, nil
}

// Names finds values by the names of commands in any case: open addressing over a
// power of two.
type Names[T any] struct {
	slots [1 << 10]struct {
		name  string
		value T
	}
}

// Add puts a value under a name that is not taken.
func (n *Names[T]) Add(name string, value T) {
	i := nameHash([]byte(name)) % len(n.slots)
	for n.slots[i].name != "" {
		i = (i + 1) % len(n.slots)
	}
	n.slots[i].name, n.slots[i].value = name, value
}

// Find returns the value of a name, or the zero value.
func (n *Names[T]) Find(name []byte) (value T) {
	if len(name) > NameMax {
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

// NameMax bounds the work spent on a name that no command can have.
const NameMax = 32

// Lookup finds a command by its name in any case, also one that is not in use yet; nil if the engine
// has none.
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

// Resolve finds the row that runs args, a subcommand's where there are any,
// and judges the number of arguments. An empty Error means that it fits.
func (e *Engine) Resolve(args [][]byte) (*Command, Error) { return e.entry.resolve(args) }

func (en *currentEntry) resolve(args [][]byte) (*Command, Error) { return resolveAt(en.level, args) }

func resolveAt(level int, args [][]byte) (*Command, Error) {
	if len(args) == 0 {
		return nil, "ERR empty command"
	}
	cmd := Lookup(args[0])
	if cmd == nil || cmd.level > level {
		return nil, UnknownCommand(args)
	}
	if cmd.Sub != nil && len(args) > 1 {
		sub := LookupSub(cmd, args[1])
		if sub == nil || sub.level > level {
			return nil, UnknownSubcommand(cmd, args)
		}
		cmd = sub
	}
	if !cmd.ArityOK(len(args)) {
		return nil, errArity(cmd)
	}
	return cmd, ""
}

// Commands lists all rows by name, subcommands among them.
func Commands() []*Command { return rows }
