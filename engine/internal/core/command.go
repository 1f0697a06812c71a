package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/locktokens"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Flags are a command's properties, named as COMMAND INFO names them.
type Flags uint64

const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	Fast
	NoAuth
	NoMulti
	MovableKeys
	SkipMonitor
	SkipSlowlog
	AllowBusy
	Asking
	NoAsyncLoading
	MayReplicate
	NoMandatoryKeys
	Protected
	// Slow marks a read whose cost grows with the keyspace (KEYS): it may run
	// in the background, on a snapshot.
	Slow
	// Log marks a command that goes through the Raft log although Redis does not flag it as a write, such as EVAL or
	// SCRIPT LOAD.
	Log
	// UnblockOnDelete marks a command whose blocked calls end when their key is deleted.
	UnblockOnDelete
	// Cheap marks a constant-time command that lacks the flag "fast" in Redis.
	Cheap
	// FiltersKeys marks a read whose arguments do not name its keys. The handler returns only keys that the user may
	// read.
	FiltersKeys
)

// Logged reports whether a command changes state and so goes through the log.
func (f Flags) Logged() bool { return f&(Write|Log) != 0 }

// firstCategory is the bit position of the first ACL category in Flags. SessionFlags is the bit position of the first
// flag that package resp defines.
const (
	firstCategory = 32
	SessionFlags  = 56
)

// These flags are the ACL categories, such as @string and @write. A command's definition lists only the categories
// that its other flags do not imply.
const (
	CatKeyspace Flags = 1 << (firstCategory + iota)
	CatRead
	CatWrite
	CatSet
	CatSortedSet
	CatList
	CatHash
	CatString
	CatBitmap
	CatHyperLogLog
	CatGeo
	CatStream
	CatPubSub
	CatAdmin
	CatFast
	CatSlow
	CatBlocking
	CatDangerous
	CatConnection
	CatTransaction
	CatScripting
	CatSearch
	CatJSON
	CatVectorSet

	CatBloom = CatKeyspace >> 1 // the bits above are taken, so further categories continue downwards
)

// KeyFlags say what a command does to the keys of one KeySpec.
type KeyFlags uint16

const (
	KeyRW KeyFlags = 1 << iota
	KeyRO
	KeyOW
	KeyRM
	KeyAccess
	KeyUpdate
	KeyInsert
	KeyDelete
	KeyNotKey
	KeyIncomplete
	KeyVariable
)

// KeySpec locates keys among a command's arguments, in the form of Redis 7's key specifications.
//
// The search begins at argument Index. If Keyword is set, it begins after that word, which is searched from argument
// From. A negative From searches backwards from the end.
//
// The keys then form a range up to Last, with Redis' Step and Limit. Last is relative to the first key, or to the end
// if negative. If KeyNum is set, the argument at KeyNumIndex gives the number of keys instead, and the keys start at
// FirstKey, Step apart. Both positions are relative to the beginning of the search.
type KeySpec struct {
	Flags   KeyFlags
	Unknown bool // the key names cannot be derived from the arguments, as in SORT ... GET
	Sorted  bool // together with Unknown, marks the destination key of SORT ... STORE
	Index   int
	Keyword string
	From    int

	Last, Step, Limit int

	KeyNum                bool
	KeyNumIndex, FirstKey int

	flagsFor func(args [][]byte) KeyFlags // if not nil, returns the key flags for the given arguments

	// ReadsValue reports whether the command reads the value of the key args[key] although Flags lacks KeyAccess, as a
	// JSONPath filter does. It is nil if the command never does so.
	ReadsValue func(args [][]byte, key int) bool

	// findFirstKey returns the position of the first key, or 0 if there is no key, by parsing the arguments as the
	// handler does. It replaces the search for Keyword, which cannot tell an option from a name, nor which of two
	// repeated options applies.
	findFirstKey func(args [][]byte) int
}

// Command is one entry (row) of the command table. Dispatch, arity checks, the choice of the read or write path,
// COMMAND replies, ACL checks and key slots all derive from it. Only the documentation is elsewhere, in commands.txt.
type Command struct {
	Name  string // lower case; "config|get" for a subcommand
	Arity int    // the number of arguments, including command and subcommand names; -n means at least n
	Flags Flags
	Keys  []KeySpec
	Sub   []*Command

	// Do runs the command. It is nil for a command that only has subcommands, and for commands that the session layer
	// implements.
	Do func(c *Call)

	// canServe reports whether a key can serve a blocked call of this command; blockedCalls.canServe describes the
	// results. If canServe is nil, any key of the expected type can serve the call.
	canServe readyFunc

	// Spread says how to merge the shards' replies to a whole-database command, such as DBSIZE. DBs says which
	// arguments are database numbers. Each is nil if it does not apply to the command.
	Spread *Spread
	DBs    *DBSpec

	traits Traits

	// sendEffect writes the command's effect to the replication stream. If sendEffect is nil, replicas receive the new
	// values of the changed keys.
	sendEffect Effect

	// price returns the steps that a script is charged for calling the command, in addition to the cost of the reply.
	price func(pricer *Pricer, cmd *Command, args [][]byte) int

	// mayMultiply reports whether a call may need much more memory than its arguments (see Multiplies). It is nil if
	// the command never stores more than its arguments.
	mayMultiply func(c *Call) bool

	overwrites bool // the command replaces a value of any type with a string; see Overwrites

	// sinceLevel is the first feature level that has the command. Both 0 and 1 mean that every level has the command.
	sinceLevel int

	// concernsLock reports whether a call with these arguments affects a lock (see Engine.ConcernsLock). It is nil if
	// the command never does.
	concernsLock func(given *locktokens.Set, args [][]byte) bool

	// scriptSourceArg is the position of the argument that holds Lua source code, or 0 if there is no such argument.
	scriptSourceArg int

	// scriptNamedBy says how argument 1 identifies the script to run. It is 0 if the command runs no script.
	scriptNamedBy scriptNaming

	// exposedPatternArg is the position of a key pattern argument, or 0. The command copies the values of matching keys
	// to a place where others can read them, so its user needs read access to all those keys.
	exposedPatternArg int

	// indexNameOf returns the name of the search index that must be built before the read can run. It is nil if the
	// command needs no index.
	indexNameOf func(args [][]byte) []byte
	// visitor runs a search command on one shard's portion of a partitioned database 0. It is set for commands that
	// need the documents of all shards (search_relay.go).
	visitor visitor
}

// scriptNaming says how a command identifies its script: by source code, by SHA-1 digest, or by function name.
type scriptNaming uint8

const (
	scriptBySource scriptNaming = 1 + iota
	scriptBySHA
	scriptByFunction
)

type readyFunc func(c *Call, key []byte, rec Record, found bool) (ready bool, againMs int64)

// IsSub reports whether c is a subcommand, such as CONFIG GET.
func (c *Command) IsSub() bool { return strings.Contains(c.Name, "|") }

// readsByPattern reports whether the command reads keys whose names it makes from
// data (SORT ... BY weight_*).
func (c *Command) readsByPattern() bool {
	for i := range c.Keys { // slices.ContainsFunc would copy each KeySpec, for every request of a limited user.
		if c.Keys[i].isPattern() {
			return true
		}
	}
	return false
}

// NewCommand returns a command definition without registering it. It adds the flag MovableKeys if any key has no fixed
// position.
func NewCommand(name string, arity int, flags Flags, keys ...KeySpec) *Command {
	c := &Command{Name: name, Arity: arity, Flags: flags, Keys: keys}
	for i := range keys {
		if !keys[i].isRange() {
			c.Flags |= MovableKeys
		}
	}
	return c
}

// Register adds a command to the command table. By convention, the call is placed directly above the handler:
//
//	var _ = core.Register("get", 2, core.ReadOnly|core.Fast|core.CatString, cmdGet, core.KeyAt(1, core.KeyRO))
//
// A negative arity is a minimum. REQUIRES: Seal has not been called yet.
func Register(name string, arity int, flags Flags, do func(*Call), keys ...KeySpec) *Command {
	if table.rows != nil {
		panic("core: command " + name + " is registered after Seal")
	}
	c := NewCommand(name, arity, flags, keys...)
	c.Do = do
	registeredCommands = append(registeredCommands, c)
	return c
}

// ReadyWhen sets the function that decides whether a key can serve a blocked call. Without such a function, any key of
// the call's type can.
func (c *Command) ReadyWhen(ready readyFunc) *Command {
	c.canServe = ready
	return c
}

// Priced sets the function that estimates the cost of a call in steps, before the call runs. The estimate counts
// against a script's budget, and decides which commands count as long. So it must never change once released, or old
// logs would replay differently.
func (c *Command) Priced(price func(pricer *Pricer, cmd *Command, args [][]byte) int) *Command {
	c.price = price
	return c
}

// WalksKeys sets the estimated cost of a command that visits all elements of its keys.
func (c *Command) WalksKeys(stepsPerElement int) *Command {
	return c.Priced(func(pricer *Pricer, cmd *Command,
		args [][]byte) int {
		return StepsTimes(pricer.SizeOfKeys(cmd, args), stepsPerElement)
	})
}

// SinceLevel sets the first cluster feature level that has the command. Below that level the command is unknown.
func (c *Command) SinceLevel(level int) *Command {
	c.sinceLevel = level
	return c
}

// withScriptSourceAt declares the position of the argument that holds Lua source code.
func (c *Command) withScriptSourceAt(position int) *Command {
	c.scriptSourceArg = position
	return c
}

// runningScriptBy declares that the command runs a script, and how argument 1 identifies that script.
func (c *Command) runningScriptBy(by scriptNaming) *Command {
	c.scriptNamedBy = by
	return c
}

// withExposedPatternAt declares the position of a key pattern argument. The user must have read access to all matching
// keys.
func (c *Command) withExposedPatternAt(position int) *Command {
	c.exposedPatternArg = position
	return c
}

// A command's definition also declares the resources that the command uses besides its keys: whole databases, other
// databases, channels, or the state that all shards share. ACL checks, shard routing and cluster mode read these
// declarations instead of testing command names. A command that only uses the keys in its arguments needs nothing from
// this section.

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
	// isQuery marks a search command whose handler reports its own cost with Call.chargeQuery. The work meter then
	// ignores the estimate that Command.Priced has set.
	isQuery
	// StoresOnRequest marks a write, such as SORT, that only reads its first key unless an option names a destination
	// key. A call without a destination may run outside the log.
	StoresOnRequest
	// Inspects marks a command, such as TTL, that describes a key without counting as a use of the key. Cleanup jobs
	// send such commands before they ask for the idle time.
	Inspects
	// MovesElements marks a command, such as LMOVE, that only moves elements from one key to another. Workers take jobs
	// with such commands, so the limit of a database never refuses them (D4 in db_limits.go).
	MovesElements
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

// ForWholeDB declares that the command covers a whole database. join says how the replies of several shards are merged.
// empty, if not nil, writes the reply that a Redis Cluster client gets from a shard without slots.
func (c *Command) ForWholeDB(join Join, empty func(r Reply)) *Command {
	c.Spread = &Spread{Join: join, Empty: empty}
	return c
}

// coversWholeDB reports whether c is an engine command that covers all keys of the selected database, and no other
// database.
func (c *Command) coversWholeDB() bool { return c.Spread != nil && c.Do != nil && !c.Has(AllDBs) }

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
