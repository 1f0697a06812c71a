package resp

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

var _ = sessionCommand("command", -1, anytime|engine.CatConnection|answersAtOnce, cmdCommand).
	atSentinel(sentinelForUsers)

func cmdCommand(c *Conn, _ [][]byte, r engine.Reply) {
	list := c.commands().list()
	r.Array(len(list))
	for _, cmd := range list {
		cmd.row.ReplyInfo(r)
	}
}

// visibleCommands is the command table as one client sees it. As in Redis, a renamed command is found by its new name,
// but replies show the original name, because the new name may be a secret.
type visibleCommands struct {
	table   *table
	renames *renameTable // nil if no commands are renamed
}

func (c *Conn) commands() visibleCommands { return visibleCommands{c.srv.table, c.renames} }

// list returns the commands, without subcommands.
func (o visibleCommands) list() []*command {
	if o.renames == nil {
		return o.table.list
	}
	return slices.DeleteFunc(slices.Clone(o.table.list), func(c *command) bool { return o.renames.isDisabled(c.name) })
}

// find looks up a command by the name that the client must use after rename-command. It returns nil for an unknown
// name.
func (o visibleCommands) find(name []byte) *command {
	request := [][]byte{name}
	if o.renames != nil && !o.renames.apply(request) {
		return nil
	}
	return o.table.find(request[0])
}

// named looks up a command or subcommand by its full name, such as "get" or "config|set". It returns nil for an
// unknown name.
func (t *table) named(name []byte) *command { return visibleCommands{table: t}.named(name) }

// named looks up a command or subcommand by its full name, such as "config|set", taking rename-command into account.
// It returns nil for an unknown name.
func (o visibleCommands) named(name []byte) *command {
	parent, sub, nested := strings.Cut(string(truncateArg(name)), "|")
	cmd := o.find([]byte(parent))
	if cmd == nil || !nested {
		return cmd
	}
	return cmd.sub([]byte(sub))
}

var _ = sessionCommand("command|help", 2, anytime|engine.CatConnection|answersAtOnce, cmdHelp)
var _ = sessionCommand("command|info", -2, anytime|engine.CatConnection|answersAtOnce, cmdCommandInfo)

func cmdCommandInfo(c *Conn, args [][]byte, r engine.Reply) {
	if len(args) == 2 {
		cmdCommand(c, args, r)
		return
	}
	r.Array(len(args) - 2)
	for _, name := range args[2:] {
		if cmd := c.commands().named(name); cmd != nil {
			cmd.row.ReplyInfo(r)
		} else {
			r.Null()
		}
	}
}

var _ = sessionCommand("command|docs", -2, anytime|engine.CatConnection|answersAtOnce, cmdCommandDocs)

func cmdCommandDocs(c *Conn, args [][]byte, r engine.Reply) {
	list := c.commands().list()
	if len(args) > 2 {
		list = nil
		for _, name := range args[2:] {
			if cmd := c.commands().named(name); cmd != nil {
				list = append(list, cmd)
			}
		}
	}
	r.Map(len(list))
	for _, cmd := range list {
		cmd.row.ReplyDocs(r)
	}
}

var _ = sessionCommand("command|count", 2, anytime|engine.CatConnection|answersAtOnce, cmdCommandCount)

func cmdCommandCount(c *Conn, _ [][]byte, r engine.Reply) { r.Int(int64(len(c.commands().list()))) }

var _ = sessionCommand("command|list", -2, anytime|engine.CatConnection|answersAtOnce, cmdCommandList)

// cmdCommandList omits internal and unsupported commands. COMMAND still describes them, because cluster-mode clients
// refuse to send a command whose keys they cannot find.
func cmdCommandList(c *Conn, args [][]byte, r engine.Reply) {
	match := func(*command) bool { return true }
	if len(args) > 2 {
		if len(args) != 5 || !engine.EqualFold(args[2], "filterby") {
			r.Err(engine.ErrSyntax)
			return
		}
		if match = commandFilter(args[3], args[4]); match == nil {
			r.Err(engine.ErrSyntax)
			return
		}
	}
	var names []string
	for _, parent := range c.commands().list() {
		for _, cmd := range append([]*command{parent}, parent.subs...) {
			if match(cmd) && cmd.row.Doc().IsForUsers() {
				names = append(names, cmd.name)
			}
		}
	}
	r.Array(len(names))
	for _, n := range names {
		r.BulkString(n)
	}
}

// commandFilter returns the predicate for COMMAND LIST FILTERBY kind arg, or nil if the kind is unknown. No command
// belongs to a module.
func commandFilter(kind, arg []byte) func(*command) bool {
	switch {
	case engine.EqualFold(kind, "pattern"):
		return func(c *command) bool { return engine.Match([]byte(strings.ToLower(string(arg))), []byte(c.name)) }
	case engine.EqualFold(kind, "aclcat"):
		cat := engine.CategoryNamed(string(truncateArg(arg)))
		return func(c *command) bool { return c.row.Categories()&cat != 0 }
	case engine.EqualFold(kind, "module"):
		return func(*command) bool { return false }
	}
	return nil
}

// resolveForGetkeys returns the command that COMMAND GETKEYS asks about.
func (o visibleCommands) resolveForGetkeys(args [][]byte) (*command, engine.Error) {
	cmd := o.find(args[0])
	if cmd != nil && cmd.subs != nil && len(args) > 1 {
		cmd = cmd.sub(args[1])
	}
	switch {
	case cmd == nil:
		return nil, "ERR Invalid command specified"
	case len(cmd.row.Keys) == 0:
		return nil, "ERR The command has no key arguments"
	case !cmd.row.ArityOK(len(args)):
		return nil, "ERR Invalid number of arguments specified for command"
	}
	return cmd, ""
}

// withoutOnce returns the inner command if the request is wrapped in ONCE, and otherwise returns args unchanged.
func (o visibleCommands) withoutOnce(args [][]byte) [][]byte {
	if cmd := o.find(args[0]); cmd != nil && cmd.isOnce && len(args) > 3 {
		return args[3:]
	}
	return args
}

// keysOf returns the command that args names and the keys among args, or the error reply for COMMAND GETKEYS.
func (o visibleCommands) keysOf(args [][]byte) (*command, [][]byte, engine.Error) {
	cmd, e := o.resolveForGetkeys(args)
	if e != "" {
		return nil, nil, e
	}
	keys, ok := cmd.row.KeysOf(args, nil)
	switch {
	case ok && len(keys) > 0:
		return cmd, keys, ""
	case cmd.row.Flags&engine.NoMandatoryKeys != 0: // such as EVAL x 5 a
		return cmd, nil, ""
	}
	return nil, nil, "ERR Invalid arguments specified for command"
}

var _ = sessionCommand("command|getkeys", -4, anytime|engine.CatConnection|answersAtOnce, cmdCommandGetkeys)

func cmdCommandGetkeys(c *Conn, args [][]byte, r engine.Reply) {
	_, keys, e := c.commands().keysOf(c.commands().withoutOnce(args[2:]))
	if e != "" {
		r.Err(e)
		return
	}
	r.Array(len(keys))
	for _, k := range keys {
		r.Bulk(k)
	}
}

var _ = sessionCommand("command|getkeysandflags", -4, anytime|engine.CatConnection|answersAtOnce,
	cmdCommandGetkeysandflags)

func cmdCommandGetkeysandflags(c *Conn, args [][]byte, r engine.Reply) {
	args = c.commands().withoutOnce(args[2:])
	cmd, allKeys, e := c.commands().keysOf(args)
	if e != "" {
		r.Err(e)
		return
	}

	r.Array(len(allKeys))
	if len(allKeys) == 0 {
		return
	}

	// Each key has the flags of the specification that finds it.
	for i := range cmd.row.Keys {
		singleSpecRow := *cmd.row
		singleSpecRow.Keys = cmd.row.Keys[i : i+1]
		keys, _ := singleSpecRow.KeysOf(args, nil)
		for _, k := range keys {
			names := cmd.row.KeyFlags(i, args).Names()
			r.Array(2)
			r.Bulk(k)
			r.Set(len(names))
			for _, n := range names {
				r.Status(n)
			}
		}
	}
}

// cmdHelp replies to the subcommand HELP of any command.
func cmdHelp(_ *Conn, args [][]byte, r engine.Reply) { engine.ReplyHelp(r, args[0]) }
