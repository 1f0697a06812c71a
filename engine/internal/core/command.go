package core

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/locktokens"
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
	// Log marks a command that goes through the log as a Write does, and that
	// Redis does not call one: a script, or what changes the script cache.
	Log
	// UnblockOnDelete marks a command whose blocked calls end when their key is deleted.
	UnblockOnDelete
	// Cheap marks a command of constant time that Redis does not call fast.
	Cheap
	// FiltersKeys marks a read whose arguments do not show its keys: it replies with those that its user may read.
	FiltersKeys
)

// Logged reports whether a command changes state and so goes through the log.
func (f Flags) Logged() bool { return f&(Write|Log) != 0 }

// firstCategory is the number of the first ACL category among the flags, and
// SessionFlags that of the first flag that package resp defines.
const (
	firstCategory = 32
	SessionFlags  = 56
)

// The ACL categories (@string, @write, ...). A row has those that do not follow
// from its other flags.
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

// KeySpec finds keys among the arguments, in the form of Redis 7's key
// specifications. Begin: at argument Index, or, if Keyword is set, after that
// word searched from argument From (negative: backwards from the end). Find:
// a range to Last (relative to the first key; negative: from the end) by Step
// and Limit, or, if KeyNum is set, as many keys as the argument at
// KeyNumIndex (relative to the beginning) says, from FirstKey by Step.
type KeySpec struct {
	Flags   KeyFlags
	Unknown bool // the arguments do not show which keys (SORT ... GET)
	Sorted  bool // the key, of an Unknown one, that SORT's option STORE names
	Index   int
	Keyword string
	From    int

	Last, Step, Limit int

	KeyNum                bool
	KeyNumIndex, FirstKey int

	depends func(args [][]byte) KeyFlags // if not nil: what it does for these arguments

	// reads reports whether the command reads the value of the key at an argument although its flags lack KeyAccess,
	// as a JSONPath filter does; nil: it never does.
	ReadsValue func(args [][]byte, key int) bool

	// begins finds the first key as the command's handler does, in place of Keyword; 0: there is none. A search
	// for a word can't tell an option from a name, nor which of two options counts.
	begins func(args [][]byte) int
}

// Command is one row of the command table, the only truth about a command but
// for what commands.txt says: dispatch, arity, read or write path, COMMAND, ACL
// and key slots are derived from it.
type Command struct {
	Name  string // lower case; "config|get" for a subcommand
	Arity int    // counts the name (and for a subcommand the parent's); negative: at least
	Flags Flags
	Keys  []KeySpec
	Sub   []*Command

	// Do runs the command. It is nil for a command that only has subcommands,
	// and for those that sessions run.
	Do func(c *Call)

	// ready reports whether a blocked call can be served from key, and is as blockedCalls.canServe. It is
	// nil if any key of the call's type can serve it.
	ready readyFunc

	// Spread is set for a command that speaks for a whole database, and DBs for one that names databases.
	Spread *Spread
	DBs    *DBSpec

	traits Traits

	// send tells the feed what the command has done; nil: the feed gets the new values of its keys.
	send Effect

	// price is the price of a call in a script beyond its reply, in steps.
	price func(h *Pricer, cmd *Command, args [][]byte) int

	// mayMultiply is set by multiplies; nil: the command stores no more than its arguments.
	mayMultiply func(c *Call) bool

	overwrites bool // set by Overwrites

	// level is the first Level that has the command; 0 and 1: it was always there.
	level int

	// lockOf is as Engine.ConcernsLock; nil: it never does.
	lockOf func(given *locktokens.Set, args [][]byte) bool

	// source is the number of the argument that is a Lua script; 0: none is.
	source int

	// runs says how argument 1 names the script that the command runs; 0: it runs none.
	runs scriptName

	// exposes is the number of the argument with a pattern of keys whose values the command copies to where others
	// can read them; 0: none has.
	exposes int

	// indexOf returns the name of the search index that a read waits for; nil: it needs none.
	indexOf func(args [][]byte) []byte
	// visitor does the command for some parts of database 0, if it needs their documents (search_relay.go).
	visitor visitor
}

// scriptName is a way to name a script.
type scriptName uint8

const (
	scriptBySource scriptName = 1 + iota
	scriptBySHA
	scriptByFunction
)

type readyFunc func(c *Call, key []byte, rec Record, found bool) (ready bool, againMs int64)

// IsSub reports whether the row is a subcommand.
func (c *Command) IsSub() bool { return strings.Contains(c.Name, "|") }

// readsByPattern reports whether the command reads keys whose names it makes from
// data (SORT ... BY weight_*).
func (c *Command) readsByPattern() bool {
	return slices.ContainsFunc(c.Keys, func(k KeySpec) bool { return k.isPattern() })
}

// NewCommand makes a row. MovableKeys follows from the keys.
func NewCommand(name string, arity int, flags Flags, keys ...KeySpec) *Command {
	c := &Command{Name: name, Arity: arity, Flags: flags, Keys: keys}
	for i := range keys {
		if !keys[i].isRange() {
			c.Flags |= MovableKeys
		}
	}
	return c
}

// Register adds a row to the command table. The row stands above the command's handler:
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
	rows = append(rows, c)
	return c
}

// ReadyWhen sets the function that decides whether a key can serve a blocked call. Without such a function, any key of
// the call's type can.
func (c *Command) ReadyWhen(ready readyFunc) *Command {
	c.ready = ready
	return c
}

// Priced sets the function that prices a call before the call runs, in steps. Scripts pay that price, and the meter
// uses it to find long commands, so a released price must never change.
func (c *Command) Priced(price func(h *Pricer, cmd *Command, args [][]byte) int) *Command {
	c.price = price
	return c
}

// WalksKeys sets the price of a command that visits all elements of its keys, with so many steps for each element.
func (c *Command) WalksKeys(steps int) *Command {
	return c.Priced(func(h *Pricer, cmd *Command,
		args [][]byte) int {
		return StepsTimes(h.SizeOfKeys(cmd, args), steps)
	})
}

// SinceLevel sets the first cluster feature level that has the command. Below that level the command is unknown.
func (c *Command) SinceLevel(level int) *Command {
	c.level = level
	return c
}

// holding sets source.
func (c *Command) holding(source int) *Command {
	c.source = source
	return c
}

// running sets runs.
func (c *Command) running(by scriptName) *Command {
	c.runs = by
	return c
}

// exposing sets exposes.
func (c *Command) exposing(pattern int) *Command {
	c.exposes = pattern
	return c
}
