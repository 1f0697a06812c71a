package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/cmddocs"
	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
)

// HandleHelp is the handler of the subcommand HELP of any command. A script can store the reply, so old levels keep
// their texts.
func HandleHelp(c *Call) {
	if c.e.entry.level < 5 {
		cmddocs.ReplyHelpOfLevel4(c, c.Args[0])
		return
	}
	cmddocs.ReplyHelp(c, c.Args[0])
}

// Doc is the command's entry in commands.txt.
func (c *Command) Doc() *cmddocs.Doc {
	if d := cmddocs.Find(c.Name); d != nil {
		return d
	}
	return &cmddocs.Doc{}
}

// ReplyDocs replies one pair of COMMAND DOCS: the full name, then its map.
func (c *Command) ReplyDocs(r Reply) {
	d := c.Doc()
	var flags []string
	if d.DeprecatedSince != "" {
		flags = append(flags, "deprecated")
	}
	if cmddocs.IsSystem(d) {
		flags = append(flags, "syscmd")
	}
	var history, args, sub any
	if len(d.History) > 0 {
		history = func() { replyHistory(r, d.History) }
	}
	if len(d.Args) > 0 {
		args = func() { (&argReplier{Reply: r, keys: c.Keys}).list(d.Args) }
	}
	if len(c.Sub) > 0 {
		sub = func() {
			r.Map(len(c.Sub))
			for _, sub := range c.Sub {
				sub.ReplyDocs(r)
			}
		}
	}
	r.BulkString(c.Name)
	replyPairs(r, pair{"summary", d.Summary}, pair{"since", d.Since}, pair{"group", d.Group},
		pair{"complexity", d.Complexity},
		pair{"doc_flags", flags}, pair{"deprecated_since", d.DeprecatedSince}, pair{"replaced_by", d.ReplacedBy},
		pair{"history", history}, pair{"arguments", args}, pair{"subcommands", sub})
}

func replyHistory(r Reply, history [][2]string) {
	r.Set(len(history))
	for _, h := range history {
		r.Array(2)
		r.BulkString(h[0])
		r.BulkString(h[1])
	}
}

// argReplier replies arguments, and counts which key spec finds each key.
type argReplier struct {
	Reply
	keys []KeySpec
	next int
}

func (r *argReplier) list(args []cmdsyntax.Arg) {
	r.Array(len(args))
	for i := range args {
		r.arg(&args[i])
	}
}

func (r *argReplier) arg(a *cmdsyntax.Arg) {
	var flags []string
	if a.Optional {
		flags = append(flags, "optional")
	}
	if a.Multiple {
		flags = append(flags, "multiple")
	}
	if a.MultipleToken {
		flags = append(flags, "multiple_token")
	}
	var token, args any
	if a.Token != "" || a.Type == "pure-token" { // MIGRATE has an empty one
		token = func() { r.BulkString(a.Token) }
	}
	if len(a.Args) > 0 {
		args = func() { r.list(a.Args) }
	}
	replyPairs(r, pair{"name", a.Name}, pair{"type", a.Type}, pair{"key_spec_index", r.keySpec(a.Type)},
		pair{"token", token},
		pair{"since", a.Since}, pair{"deprecated_since", a.DeprecatedSince}, pair{"flags", flags},
		pair{"arguments", args})
}

// keySpec returns the index of the key spec for an argument, nil if it is no
// key. Keys have their specs in order; a spec that finds no key (SORT ... BY) is
// for patterns.
func (r *argReplier) keySpec(argType string) any {
	switch argType {
	case "key":
		for r.next < len(r.keys)-1 && r.keys[r.next].isPattern() {
			r.next++
		}
		r.next++
		return min(r.next, len(r.keys)) - 1
	case "pattern":
		for i := range r.keys {
			if r.keys[i].isPattern() {
				return i
			}
		}
	}
	return nil
}
