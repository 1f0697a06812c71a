package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A command's definition also declares the resources that the command uses besides its keys: whole databases, other
// databases, channels, or the state that all shards share. ACL checks, shard routing and cluster mode read these
// declarations instead of testing command names. A command that only uses the keys in its arguments needs nothing from
// this file.

// Traits are the properties of a command that Redis has no flag for.
type Traits uint32

const (
	// IgnoresDB marks a command that behaves the same in every selected database, even a database on another shard. A
	// command without this trait needs ACL access to the selected database (usesSelectedDB).
	IgnoresDB Traits = 1 << iota
	// AllDBs marks a command for all databases, which runs at every shard.
	AllDBs
	// AnyShard marks a whole-database command, such as RANDOMKEY, that is first sent to a random shard. Shards are
	// weighted by their number of keys.
	AnyShard
	// ByCursor marks a whole-database command, such as SCAN, that runs on one shard at a time. The cursor determines
	// the shard (ScanPart).
	ByCursor
	// ChangesShared marks a command that changes cluster-wide state, such as functions, and so runs on the first
	// shard.
	ChangesShared
	// KillsScript marks a command that aborts the running script. The session handles such a command, because the
	// engine is busy with the script.
	KillsScript
	// ShowsScript marks a read that the session answers with Engine.FunctionStats while a script is running.
	ShowsScript
	// Wraps marks a command, such as ONCE, whose arguments contain another command (see SplitOnce).
	Wraps
	// BlocksOnRequest marks a Blocking write that blocks only with the option BLOCK.
	BlocksOnRequest
	// NamesChannel marks a command whose first argument is a channel.
	NamesChannel
	// NamesChannels marks a command whose arguments are all channels.
	NamesChannels
	// NamesPatterns marks a command whose arguments are all patterns of channels.
	NamesPatterns
	// UsesFieldsets marks a command that reads or changes the connection's named lists of hash fields (see Fieldset).
	UsesFieldsets
	// Relays marks an internal command that carries a search command from shard to shard (see Hop). Clients may not
	// send such a command.
	Relays
	// SetsFields marks a hash command that changes only the fields named by arguments 2, 4, 6 and so on, as HSET does.
	SetsFields
	// isQuery marks a search command whose handler reports its own cost with Call.query. The work meter then ignores
	// the estimate that Command.Priced has set.
	isQuery
	// StoresOnRequest marks a write, such as SORT, that only reads its first key unless an option names a destination
	// key. A call without a destination may run outside the log.
	StoresOnRequest
)

// With adds traits to the command, and returns c.
func (c *Command) With(traits Traits) *Command {
	c.traits |= traits
	return c
}

// Has reports whether the command has any of the given traits.
func (c *Command) Has(traits Traits) bool { return c.traits&traits != 0 }

// omitsStore reports whether args are a call of a StoresOnRequest command without a destination key.
func (c *Command) omitsStore(args [][]byte) bool {
	if !c.Has(StoresOnRequest) {
		return false
	}
	keys, ok := c.KeysOf(args, make([][]byte, 0, 2))
	return ok && len(keys) == 1
}

// CursorAt returns the position of the cursor argument of a ByCursor command. The cursor directly follows the command
// or subcommand name.
func (c *Command) CursorAt() int { return 1 + strings.Count(c.Name, "|") }

// Spread describes how to combine the replies to a whole-database command, such as DBSIZE, when the database spans
// several shards.
type Spread struct {
	Join Join
	// Empty writes the reply that a Redis Cluster client gets from a shard that owns no slots. If Empty is nil, such a
	// client gets the combined reply of all shards, as other clients do.
	Empty func(r Reply)
}

// Join selects how the replies of two shards are merged into one reply.
type Join uint8

const (
	JoinNone   Join = iota // only one shard is asked (ByCursor)
	JoinFirst              // the first reply that is not null
	JoinSum                // the element-wise sum of the integers
	JoinMin                // the element-wise minimum of the integers
	JoinArrays             // the concatenation of both arrays
	JoinRanges             // a sorted merge of two RANGE replies, following the command's options
	JoinRelay              // each shard extends the partial result, and the last shard replies; see Hop
)

// ForWholeDB declares that the command covers a whole database, and how the replies of several shards are merged (see
// Spread).
func (c *Command) ForWholeDB(join Join, empty func(r Reply)) *Command {
	c.Spread = &Spread{Join: join, Empty: empty}
	return c
}

// needsAllParts reports whether c is an engine command that covers all keys of the selected database, and no other
// database.
func (c *Command) needsAllParts() bool { return c.Spread != nil && c.Do != nil && !c.Has(AllDBs) }

// DBSpec describes which arguments of a command are database numbers.
type DBSpec struct {
	From    int    // the position of the first argument that may be a database number
	Count   int    // if not 0, the maximum number of arguments to consider
	Keyword string // if set, only an argument directly after this lower-case word is a database number
	// Key is the position of the argument that names a key in the target database. If Key is 0, the command applies to
	// the named databases as a whole, and does not use the selected database.
	Key int

	// InCluster is the error reply for Redis Cluster clients, which may use only database 0. If AllowsZero is set, the
	// error applies only if the command names a database other than 0.
	InCluster  Error
	AllowsZero bool
}

// NamingDBs declares which arguments of the command are database numbers.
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

// RefusedInCluster returns the error for a Redis Cluster client whose command names a database, or "" if the command
// may run.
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
