package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/cmddocs"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// HandleHelp implements the HELP subcommand of any command. Older feature levels keep their old help texts, because a
// script can store the reply in a key.
func HandleHelp(c *Call) {
	if c.e.entry.level < feature.RewordedHelp {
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

// ReplyDocs writes the command's entry in a COMMAND DOCS reply: the full name, followed by the documentation map.
func (c *Command) ReplyDocs(r Reply) {
	isPattern := make([]bool, len(c.Keys))
	for i := range c.Keys {
		isPattern[i] = c.Keys[i].isPattern()
	}
	var sub any
	if len(c.Sub) > 0 {
		sub = func() {
			r.Map(len(c.Sub))
			for _, sub := range c.Sub {
				sub.ReplyDocs(r)
			}
		}
	}
	r.BulkString(c.Name)
	cmddocs.ReplyDocs(r, c.Doc(), isPattern, sub)
}
