package engine

import (
	"github.com/laurocaetano/foxtail/engine/internal/cmddocs"
	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/glob"
	"github.com/laurocaetano/foxtail/engine/internal/longdouble"
	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

// The command table, replies and errors.

// Call is one execution of a command, for its handler.
type Call = core.Call

// DebugCommand returns the read for a subcommand of DEBUG, or nil.
func DebugCommand(sub []byte) *Command { return core.DebugCommand(sub) }

// Fieldset returns what HIMPORT SET takes in the place of the name of a fieldset with these fields.
func Fieldset(fields [][]byte) []byte { return core.Fieldset(fields) }

// IsFieldset reports whether an argument begins as a result of Fieldset does.
func IsFieldset(arg []byte) bool { return core.IsFieldset(arg) }

// RangeOptions are the options of RANGE.
type RangeOptions = core.RangeOptions

// ReadRangeOptions reads the arguments of RANGE after the bounds.
func ReadRangeOptions(args [][]byte) (o RangeOptions, fault Error) {
	return core.ReadRangeOptions(args)
}

// KeySpec finds keys among the arguments, in the form of Redis 7's key specifications.
type KeySpec = core.KeySpec

// Command is one row of the command table, the only truth about a command but for what commands.txt says: dispatch,
// arity, read or write path, COMMAND, ACL and key slots are derived from it.
type Command = core.Command

// NewCommand makes a row.
func NewCommand(name string, arity int, flags Flags, keys ...KeySpec) *Command {
	return core.NewCommand(name, arity, flags, keys...)
}

// CategoryNames are the ACL categories' names without "@", in the order of the flags.
var CategoryNames = core.CategoryNames

// Category is the name that version 0.1 had for the ACL categories among the Flags.
type Category = Flags

// CategoryNamed is the category of a name, 0 if there is none.
func CategoryNamed(name string) Flags { return core.CategoryNamed(name) }

// Spread says how a command that speaks for a whole database gets one reply when several shards have its keys.
type Spread = core.Spread

// DBSpec finds the numbers of databases among the arguments of a command.
type DBSpec = core.DBSpec

// Doc is what commands.txt says about a command.
type Doc = cmddocs.Doc

// Note explains one option of a command, or one form of a language that its arguments use.
type Note = cmddocs.Note

// Docs lists all entries in the order of commands.txt.
func Docs() []*Doc { return cmddocs.All() }

// DocOf returns the entry of "set" or "config|get", nil if there is none.
func DocOf(name string) *Doc { return cmddocs.Find(name) }

// ReplyHelp lists the usable subcommands of a command.
func ReplyHelp(r Reply, name []byte) { cmddocs.ReplyHelp(r, name) }

// Help returns what commands.txt says about a command, for a terminal: CONFIG GET is two words.
func Help(words []string) string { return cmddocs.Help(words) }

// Arg is one argument of a command, as COMMAND DOCS describes it.
type Arg = cmdsyntax.Arg

// These constants are described at core.ErrWrongType.
const (
	ErrWrongType     = core.ErrWrongType
	ErrSyntax        = core.ErrSyntax
	ErrNotInt        = core.ErrNotInt
	ErrNotFloat      = core.ErrNotFloat
	ErrNoSuchKey     = core.ErrNoSuchKey
	ErrDBRange       = core.ErrDBRange
	ErrSameObject    = core.ErrSameObject
	ErrOutOfRange    = core.ErrOutOfRange
	ErrNotPositive   = core.ErrNotPositive
	ErrInvalidCursor = core.ErrInvalidCursor
	ErrTooLong       = core.ErrTooLong
)

// UnknownCommand is the reply to a name that is in no table.
func UnknownCommand(args [][]byte) Error { return core.UnknownCommand(args) }

// UnknownSubcommand is the reply to an unknown subcommand of parent.
func UnknownSubcommand(parent *Command, args [][]byte) Error {
	return core.UnknownSubcommand(parent, args)
}

// NotifyClass is a class of keyspace notifications (notify-keyspace-events).
type NotifyClass = core.NotifyClass

// These constants are values of NotifyClass.
const (
	NotifyGeneric = core.NotifyGeneric
	NotifyString  = core.NotifyString
	NotifyList    = core.NotifyList
	NotifySet     = core.NotifySet
	NotifyHash    = core.NotifyHash
	NotifyZset    = core.NotifyZset
	NotifyExpired = core.NotifyExpired
	NotifyEvicted = core.NotifyEvicted
	NotifyStream  = core.NotifyStream
	NotifyKeyMiss = core.NotifyKeyMiss
	NotifyNew     = core.NotifyNew
	NotifyFlush   = core.NotifyFlush
	NotifyRead    = core.NotifyRead
	NotifyModule  = core.NotifyModule

	NotifyOverwritten = core.NotifyOverwritten
	NotifyTypeChanged = core.NotifyTypeChanged
)

// Event is one change of a key, as an applied entry made it.
type Event = core.Event

// Listener receives the events of applied entries in order, on the goroutine that applies them.
type Listener = core.Listener

// Match reports whether s matches the glob-style pattern as Redis understands it: * ? [abc] [^a-z] and \ to escape.
func Match(pattern, s []byte) bool { return glob.Match(pattern, s) }

// MatchWithin is Match with a limit on the work, which is counted in bytes of the pattern that are tried.
func MatchWithin(pattern, s []byte, limit int) (matched bool, work int) {
	return glob.MatchWithin(pattern, s, limit)
}

// EqualFold reports whether b is a word, in any case.
func EqualFold(b []byte, word string) bool { return core.EqualFold(b, word) }

// KeyAt is one key, at argument i.
func KeyAt(i int, does KeyFlags) KeySpec { return core.KeyAt(i, does) }

// KeysFrom is all arguments from i on.
func KeysFrom(i int, does KeyFlags) KeySpec { return core.KeysFrom(i, does) }

// KeysOfOption is all arguments after such a word.
func KeysOfOption(word string, from int, does KeyFlags) KeySpec {
	return core.KeysOfOption(word, from, does)
}

// Error is an error reply: the code, a space, the text ("WRONGTYPE Operation against a key ...").
type Error = core.Error

// Reply writes a reply to a client.
type Reply = core.Reply

// BigNumber replies an integer of any size: a bulk string in RESP2, and where r knows no other form.
func BigNumber(r Reply, decimal string) { replies.BigNumber(r, decimal) }

// Decimal replies with a finite number that may have more digits than a double.
func Decimal(r Reply, digits string) { longdouble.ReplyDigits(r, digits) }

// Discard is for replies that no client of this node waits for.
var Discard = core.Discard

// IsScriptError reports, during Reply.Err, whether the error comes from a script that has run or is a reply that ONCE
// repeats.
func IsScriptError(e *Engine) bool { return core.IsScriptError(e) }

// Message is what a script has published.
type Message = core.Message

// Arrange sorts rows by name and puts subcommands into their commands, which it makes where there is no row.
func Arrange(rows []*Command) ([]*Command, error) { return core.Arrange(rows) }

// Names finds values by the names of commands in any case: open addressing over a power of two.
type Names[T any] = core.Names[T]

// NameMax bounds the work spent on a name that no command can have.
const NameMax = core.NameMax

// Lookup finds a command by its name in any case, also one that is not in use yet; nil if the engine has none.
func Lookup(name []byte) *Command { return core.Lookup(name) }

// LookupSub finds a subcommand by its name in any case.
func LookupSub(parent *Command, name []byte) *Command { return core.LookupSub(parent, name) }

// Commands lists the rows of this package by name, subcommands among them.
func Commands() []*Command { return core.Commands() }

// VectorPacker turns the VALUES of VADD into FP32 before the command goes into the log.
type VectorPacker = core.VectorPacker
