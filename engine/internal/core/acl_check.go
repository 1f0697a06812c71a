package core

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/rights"
)

// This file compares one command with the rules of one user. Sessions reach it through Permit.Check, before they run or
// propose a request. The commands of a script are known only when the script runs, so the engine checks those against
// the user that proposed the script (BatchWriter.AsUser), with the same result on every node.

// Denial is the result of an ACL check: Allowed, or the kind of permission that the user lacks.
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
	if user == "" { // the caller does not know the user's name
		who = "This user"
	}
	return Error(OneLine("NOPERM " + who + " has no permissions to run the '" + name + "' command"))
}

// Reply returns the error reply for a denied command, or "" for Allowed. d and object are the results of
// ACLUser.Check.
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

// Check decides whether the user may run a command in database db. It returns Allowed if any selector allows the
// command. Otherwise it returns the kind of denial, and the name of the denied command, database, key or channel.
//
// If the selectors deny the command for different reasons, the highest Denial value is reported. Among equal values,
// the denial of the later argument is reported.
func (u *ACLUser) Check(db int, cmd *Command, args [][]byte) (worst Denial, object string) {
	return u.checkAt(Level, db, cmd, args)
}

// checkAt checks the user's permissions for a command as Check does, but with the rules of the given feature level. A
// log entry is checked at its own level, so that an old log replays to the same state.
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

// keysOK reports whether the selector allows all keys of the command. If not, bad is the first denied key or SORT
// option.
func keysOK(s *ACLSelector, cmd *Command, args [][]byte) (bad string, ok bool) {
	if s.AllKeys {
		return "", true
	}
	if cmd.readsByPattern() && !slices.ContainsFunc(s.Keys, func(k ACLKey) bool { return k.Read && k.Pattern == "*" }) {
		// The arguments do not show which keys these options read.
		switch w := findSortOptions(args); {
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
