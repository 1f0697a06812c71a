package core

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/rights"
)

// This file compares one command with the rules of one user. Sessions reach it through Permit.Check, before they run or
// propose a request. The commands of a script are known only when the script runs, so the engine checks those against
// the user that proposed the script (BatchWriter.AsUser), with the same result on every node.

// Denial is what a user lacks for a command.
type Denial uint8

const (
	Allowed Denial = iota
	DeniedDB
	DeniedCommand
	DeniedKey
	DeniedChannel
)

// String names the reason as ACL LOG does.
func (d Denial) String() string { return [...]string{"", "database", "command", "key", "channel"}[d] }

// Replies to a command whose user may not use its databases, keys or channels.
const (
	NoPermDB      Error = "NOPERM No permissions to access database"
	NoPermKey     Error = "NOPERM No permissions to access a key"
	NoPermChannel Error = "NOPERM No permissions to access a channel"
)

// NoPermCommand is the reply to a command that its user may not run.
func NoPermCommand(user, name string) Error {
	who := "User " + user
	if user == "" { // where that is not known
		who = "This user"
	}
	return Error(OneLine("NOPERM " + who + " has no permissions to run the '" + name + "' command"))
}

// Reply is the error for a command that Check denies because of object.
func (d Denial) Reply(user string, cmd *Command, object string) Error {
	switch d {
	case Allowed:
		return ""
	case DeniedCommand:
		return NoPermCommand(user, cmd.Name)
	case DeniedDB:
		return NoPermDB
	case DeniedChannel:
		return NoPermChannel
	}
	if cmd.readsByPattern() && strings.HasSuffix(object, sortOption) {
		return Error("ERR " + object + " denied due to insufficient ACL permissions.")
	}
	return NoPermKey
}

// Check reports what the user lacks for a command in a database, and which command, database, key
// or channel is the reason. One selector that allows the command is enough. Else the selector counts that denies
// it last, and of equal ones that with the last argument.
func (u *ACLUser) Check(db int, cmd *Command, args [][]byte) (worst Denial, object string) {
	return u.checkAt(Level, db, cmd, args)
}

// checkAt is Check by the rules of a feature level. An entry is checked by the rules of its own level, so that an old
// log replays to the same state.
func (u *ACLUser) checkAt(level, db int, cmd *Command, args [][]byte) (worst Denial, object string) {
	cmd = cmd.keysAt(level)
	at := func(object string) int {
		return slices.IndexFunc(args, func(a []byte) bool { return string(a) == object })
	}
	for i := range u.Selectors {
		d, what := checkSelector(&u.Selectors[i], level, db, cmd, args)
		if d == Allowed {
			return Allowed, ""
		}
		if d > worst || d == worst && at(what) > at(object) {
			worst, object = d, what
		}
	}
	return worst, object
}

func checkSelector(s *ACLSelector, level, db int, cmd *Command, args [][]byte) (Denial, string) {
	if cmd.Flags&NoAuth == 0 && !commandOK(s, cmd, args) {
		return DeniedCommand, cmd.Name
	}
	if denied := deniedDB(s, level, db, cmd, args); denied != "" {
		return DeniedDB, denied
	}
	if key, ok := keysOK(s, cmd, args); !ok {
		return DeniedKey, key
	}
	channels, patterns := cmd.channels(args)
	for _, channel := range channels {
		if !rights.AllowsChannel(s, channel, patterns) {
			return DeniedChannel, string(channel)
		}
	}
	return Allowed, ""
}

func commandOK(s *ACLSelector, cmd *Command, args [][]byte) bool {
	return rights.AllowsCommand(s, cmd.Name, uint64(cmd.Categories()), args)
}

// ChannelOK reports whether any selector allows a channel, or a pattern of channels.
func (u *ACLUser) ChannelOK(channel []byte, isPattern bool) bool {
	allows := func(s ACLSelector) bool { return rights.AllowsChannel(&s, channel, isPattern) }
	return slices.ContainsFunc(u.Selectors, allows)
}

const sortOption = " option of SORT"

// keysOK reports whether the selector allows the command's keys; bad is the first that it denies.
func keysOK(s *ACLSelector, cmd *Command, args [][]byte) (bad string, ok bool) {
	if s.AllKeys {
		return "", true
	}
	if cmd.readsByPattern() && !slices.ContainsFunc(s.Keys, func(k ACLKey) bool { return k.Read && k.Pattern == "*" }) {
		// The arguments do not show which keys these options read.
		switch w := readSortWords(args); {
		case w.by > 0:
			return "BY" + sortOption, false
		case w.get > 0:
			return "GET" + sortOption, false
		}
	}
	if at := cmd.exposes; at != 0 && at < len(args) && !rights.ReadsAll(s, args[at]) {
		return string(args[at]), false
	}
	for i := range cmd.Keys {
		first, last, step, fits := cmd.Keys[i].find(args)
		if !fits {
			continue // the command replies its own error
		}
		flags := cmd.KeyFlags(i, args)
		read := flags&KeyAccess != 0
		write := flags&(KeyInsert|KeyDelete|KeyUpdate) != 0
		for at := first; at <= last; at += step {
			if !rights.AllowsKey(s, args[at], read, write) {
				return string(args[at]), false
			}
			reads := cmd.Keys[i].ReadsValue
			if reads != nil && !rights.AllowsKey(s, args[at], true, write) && reads(args, at) {
				return string(args[at]), false
			}
		}
	}
	return "", true
}
