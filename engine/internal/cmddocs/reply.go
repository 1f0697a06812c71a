package cmddocs

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

// ReplyDocs replies with the map that COMMAND DOCS has for a command. isPattern says for each key spec of the command
// whether the spec stands for a pattern. sub replies with the subcommands, and is nil if there are none.
func ReplyDocs(r replies.Reply, d *Doc, isPattern []bool, sub any) {
	var flags []string
	if d.DeprecatedSince != "" {
		flags = append(flags, "deprecated")
	}
	if IsSystem(d) {
		flags = append(flags, "syscmd")
	}
	var history, args any
	if len(d.History) > 0 {
		history = func() { replyHistory(r, d.History) }
	}
	if len(d.Args) > 0 {
		args = func() { (&argReplier{Reply: r, isPattern: isPattern}).list(d.Args) }
	}
	ReplyPairs(r, Pair{"summary", d.Summary}, Pair{"since", d.Since}, Pair{"group", d.Group},
		Pair{"complexity", d.Complexity},
		Pair{"doc_flags", flags}, Pair{"deprecated_since", d.DeprecatedSince}, Pair{"replaced_by", d.ReplacedBy},
		Pair{"history", history}, Pair{"arguments", args}, Pair{"subcommands", sub})
}

func replyHistory(r replies.Reply, history [][2]string) {
	r.Set(len(history))
	for _, h := range history {
		r.Array(2)
		r.BulkString(h[0])
		r.BulkString(h[1])
	}
}

// argReplier writes the argument descriptions of COMMAND DOCS, and tracks which key spec belongs to the next key
// argument.
type argReplier struct {
	replies.Reply
	isPattern []bool
	next      int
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
	if a.Token != "" || a.Type == "pure-token" { // MIGRATE has an empty token.
		token = func() { r.BulkString(a.Token) }
	}
	if len(a.Args) > 0 {
		args = func() { r.list(a.Args) }
	}
	ReplyPairs(r, Pair{"name", a.Name}, Pair{"type", a.Type}, Pair{"key_spec_index", r.keySpec(a.Type)},
		Pair{"token", token},
		Pair{"since", a.Since}, Pair{"deprecated_since", a.DeprecatedSince}, Pair{"flags", flags},
		Pair{"arguments", args})
}

// keySpec returns the key_spec_index of the next argument, which has the type argType, or nil if the argument has no
// key spec. Key arguments take the specs in order. A pattern argument, as in SORT BY, takes the spec that is marked in
// r.isPattern.
func (r *argReplier) keySpec(argType string) any {
	switch argType {
	case "key":
		for r.next < len(r.isPattern)-1 && r.isPattern[r.next] {
			r.next++
		}
		r.next++
		// If there are more key arguments than specs, the remaining arguments share the last spec.
		return min(r.next, len(r.isPattern)) - 1
	case "pattern":
		for i := range r.isPattern {
			if r.isPattern[i] {
				return i
			}
		}
	}
	return nil
}

// ReplyNames replies with a set of status strings, each consisting of prefix and one of names.
func ReplyNames(r replies.Reply, prefix string, names []string) {
	r.Set(len(names))
	for _, n := range names {
		r.Status(prefix + n)
	}
}

// Pair is one entry of a map reply for ReplyPairs. Value is a string, an int, a []string, a []Pair, or a func() that
// writes the value itself.
type Pair struct {
	Name  string
	Value any
}

// ReplyPairs replies with pairs as a map. Pairs whose value is nil, "" or an empty []string are omitted.
func ReplyPairs(r replies.Reply, pairs ...Pair) {
	pairs = slices.DeleteFunc(pairs, func(p Pair) bool {
		if names, isNames := p.Value.([]string); isNames {
			return len(names) == 0
		}
		return p.Value == "" || p.Value == nil
	})

	r.Map(len(pairs))
	for _, p := range pairs {
		r.BulkString(p.Name)
		switch v := p.Value.(type) {
		case string:
			r.BulkString(v)
		case int:
			r.Int(int64(v))
		case []string:
			ReplyNames(r, "", v)
		case []Pair:
			ReplyPairs(r, v...)
		case func():
			v()
		}
	}
}
