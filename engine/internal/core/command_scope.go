package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A row also says what its command concerns besides its keys: whole databases, other databases, channels, or what
// all shards share. Rights, shards and cluster mode ask the row, and know no command by its name. A command that
// works on the keys among its arguments needs nothing of this file.

// Traits are the properties of a command that Redis has no flag for.
type Traits uint32

const (
	// IgnoresDB marks a command that does the same whichever database is selected, also one of another shard. A
	// command without this trait needs the user's access to the selected database (usesSelectedDB).
	IgnoresDB Traits = 1 << iota
	// AllDBs marks a command for all databases, which runs at every shard.
	AllDBs
	// AnyShard marks a command with a Spread that asks a random shard first, each with the chance of its keys.
	AnyShard
	// ByCursor marks a command with a Spread that runs at one shard at a time: ScanPart of its cursor says where.
	ByCursor
	// ChangesShared marks a command that changes what all shards share, and so runs on the first one.
	ChangesShared
	// KillsScript marks a command that ends the running script. Sessions run it, as the engine is busy then.
	KillsScript
	// ShowsScript marks a read that sessions reply to by Engine.FunctionStats while a script runs.
	ShowsScript
	// Wraps marks a command that has another one among its arguments: see SplitOnce.
	Wraps
	// BlocksOnRequest marks a Blocking write that blocks only with the option BLOCK.
	BlocksOnRequest
	// NamesChannel marks a command whose first argument is a channel.
	NamesChannel
	// NamesChannels marks a command whose arguments are all channels.
	NamesChannels
	// NamesPatterns marks a command whose arguments are all patterns of channels.
	NamesPatterns
	// UsesFieldsets marks a command that reads or changes the fieldsets of its connection: see Fieldset.
	UsesFieldsets
	// Relays marks a command that brings another one from shard to shard, and that no client may send: see Hop.
	Relays
	// SetsFields marks a command that changes no fields of its hash but those at its arguments 2, 4 and so on.
	SetsFields
	// isQuery marks a command whose handler states its price by Call.query, so the meter ignores the price of its row.
	isQuery
)

// With adds traits to a row.
func (c *Command) With(traits Traits) *Command {
	c.traits |= traits
	return c
}

// Has reports whether the row has one of these traits.
func (c *Command) Has(traits Traits) bool { return c.traits&traits != 0 }

// CursorAt returns which argument is the cursor of a command with ByCursor: the first after its name.
func (c *Command) CursorAt() int { return 1 + strings.Count(c.Name, "|") }

// Spread says how a command that speaks for a whole database gets one reply when several shards have its keys.
type Spread struct {
	Join Join
	// Empty replies to a client of Redis Cluster for a shard without any part of database 0. If it is nil, such a
	// client gets the reply for all shards, as other clients do.
	Empty func(r Reply)
}

// Join says how the replies of two shards become one.
type Join uint8

const (
	JoinNone   Join = iota // only one shard is asked (ByCursor)
	JoinFirst              // the first reply that is not null
	JoinSum                // the sum of the numbers at the same place
	JoinMin                // the least of the numbers at the same place
	JoinArrays             // all elements of both
	JoinRanges             // the keys of both in order, as ReadRangeOptions says
	JoinRelay              // each shard adds to what those before it have found, and the last one replies: see Hop
)

// ForWholeDB sets Spread.
func (c *Command) ForWholeDB(join Join, empty func(r Reply)) *Command {
	c.Spread = &Spread{Join: join, Empty: empty}
	return c
}

// needsAllParts reports whether a command of the engine is for all keys of the selected database, and no other.
func (c *Command) needsAllParts() bool { return c.Spread != nil && c.Do != nil && !c.Has(AllDBs) }

// DBSpec finds the numbers of databases among the arguments of a command.
type DBSpec struct {
	From    int    // the arguments from this one on are databases
	Count   int    // if it is set, only so many are
	Keyword string // if it is set, only those after this word are; in lower case
	// Key is the argument that names a key in such a database. If it is 0, the command is for these databases as a
	// whole, and does not use the selected one.
	Key int

	// InCluster is the reply to a client of Redis Cluster, which knows only database 0. If AllowsZero is set, the
	// client gets it only if it names another one.
	InCluster  Error
	AllowsZero bool
}

// NamingDBs sets DBs.
func (c *Command) NamingDBs(spec DBSpec) *Command {
	c.DBs = &spec
	return c
}

// DBsOf returns the arguments that name databases. They need not be numbers. The caller must not change the list.
func (c *Command) DBsOf(args [][]byte) (dbs [][]byte) {
	if c.DBs == nil {
		return nil
	}
	args = args[min(c.DBs.From, len(args)):]
	if c.DBs.Count > 0 {
		args = args[:min(c.DBs.Count, len(args))]
	}
	if c.DBs.Keyword == "" {
		return args
	}
	for i := 1; i < len(args); i++ {
		if EqualFold(args[i-1], c.DBs.Keyword) {
			dbs = append(dbs, args[i])
		}
	}
	return dbs
}

// RefusedInCluster returns the error for a client of Redis Cluster whose command names databases; "": it may run.
func (c *Command) RefusedInCluster(args [][]byte) Error {
	for _, arg := range c.DBsOf(args) {
		if db, isInt := value.ParseInt(arg); !c.DBs.AllowsZero || isInt && db != 0 {
			return c.DBs.InCluster
		}
	}
	return ""
}

// channels returns the arguments that name channels, or patterns of them.
func (c *Command) channels(args [][]byte) (names [][]byte, patterns bool) {
	switch {
	case c.Has(NamesChannel):
		return args[1:min(2, len(args))], false
	case c.Has(NamesChannels | NamesPatterns):
		return args[1:], c.Has(NamesPatterns)
	}
	return nil, false
}
