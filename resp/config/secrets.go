package config

import (
	"bytes"
	"strings"
)

// This file decides what is secret, for everything that prints commands or settings: MONITOR, SLOWLOG and COMMANDLOG,
// foxtail log, the node's own log, and the commands that foxtail status suggests. A directive is secret if its row has
// the property Secret. An argument of a command is secret if secretArguments says so.

// IsSecret reports whether the value of a directive must stay out of logs.
func IsSecret(name string) bool {
	d := byName[strings.ToLower(name)]
	return d != nil && d.is(Secret)
}

// argumentTest reports whether argument i of a command is secret. args[0] is the name of the command.
type argumentTest = func(args [][]byte, i int) bool

// secretArguments lists the commands that have secret arguments, by their names in the command table.
var secretArguments = map[string]struct {
	// requested applies to a command as a client has sent it. The command may be malformed, so a password may be in
	// the place of a neighbouring argument.
	requested argumentTest
	// committed applies to a command in the Raft log, which is known to be valid. If it is nil, requested applies.
	committed argumentTest
}{
	"auth":          {requested: func(_ [][]byte, i int) bool { return i >= 1 }},
	"hello":         {requested: func(args [][]byte, i int) bool { return i >= 3 && follows(args, i, "auth", 2) }},
	"acl|resttoken": {requested: func(_ [][]byte, i int) bool { return i == 3 }},
	"acl|setuser": {
		requested: func(_ [][]byte, i int) bool { return i >= 2 },
		committed: func(args [][]byte, i int) bool { return i >= 3 && bytes.IndexAny(args[i], "<>#!") == 0 },
	},
	"config|set": {requested: func(args [][]byte, i int) bool {
		return i >= 3 && i%2 == 1 && IsSecret(string(args[i-1]))
	}},
	"migrate": {requested: func(args [][]byte, i int) bool {
		return i >= 7 && (follows(args, i, "auth", 1) || follows(args, i, "auth2", 2))
	}},
}

// SecretArguments returns the tests for the secret arguments of a command such as "auth" or "config|set". requested is
// for the command as a client has sent it, and committed is for the command in the Raft log. Both are nil if the
// command has no secret arguments.
func SecretArguments(command string) (requested, committed func(args [][]byte, i int) bool) {
	row := secretArguments[command]
	if row.committed == nil {
		return row.requested, row.requested
	}
	return row.requested, row.committed
}

// follows reports whether argument i comes at most distance arguments after a keyword.
func follows(args [][]byte, i int, keyword string, distance int) bool {
	for k := max(i-distance, 1); k < i; k++ {
		if bytes.EqualFold(args[k], []byte(keyword)) {
			return true
		}
	}
	return false
}
