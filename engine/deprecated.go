package engine

import "github.com/laurocaetano/foxtail/engine/value"

// Version 0.1 has these names, and programs that use them keep compiling.

// Type is the type of a key's value.
//
// Deprecated: Use [value.Type].
type Type = value.Type

// These constants are values of Type.
//
// Deprecated: Use the constants of package value.
const (
	TypeString = value.TypeString
	TypeList   = value.TypeList
	TypeSet    = value.TypeSet
	TypeZset   = value.TypeZset
	TypeHash   = value.TypeHash
	TypeStream = value.TypeStream
	TypeNone   = value.TypeNone
)

// EncodingLimits say when a collection is too large for a packed encoding.
//
// Deprecated: Use [value.Limits].
type EncodingLimits = value.Limits

// Wait says what a blocked call waits for.
//
// Deprecated: Use [BlockOptions].
type Wait = BlockOptions

// Beside is a frozen view of the data, for reads on another goroutine.
//
// Deprecated: Use [ReadView].
type Beside = ReadView

// Common is a versioned, encoded copy of the state that all shards share.
//
// Deprecated: Use [Shared].
type Common = Shared

// ErrCommon is the reply to a change of the shared state on any shard but the first.
//
// Deprecated: Use [ErrShared].
const ErrCommon = ErrShared

// AheadMax is the largest number of keys that are prefetched together.
//
// Deprecated: Use [PrefetchMax].
const AheadMax = PrefetchMax

// ParseInt parses an integer as Redis does.
//
// Deprecated: Use [value.ParseInt].
func ParseInt(b []byte) (int64, bool) { return value.ParseInt(b) }

// ParseCursor parses a SCAN cursor.
//
// Deprecated: Use [value.ParseCursor].
func ParseCursor(b []byte) (uint64, bool) { return value.ParseCursor(b) }

// ParseFloat parses a double as Redis does.
//
// Deprecated: Use [value.ParseFloat].
func ParseFloat(b []byte) (float64, bool) { return value.ParseFloat(b) }

// Resolve returns the command or subcommand that runs args, or the error reply for its name or arity.
//
// Deprecated: Use the method Resolve of [Engine], which also checks the feature level.
func Resolve(args [][]byte) (*Command, Error) {
	if len(args) == 0 {
		return nil, "ERR empty command"
	}
	cmd := Lookup(args[0])
	if cmd == nil {
		return nil, UnknownCommand(args)
	}
	if parent := cmd; parent.Sub != nil && len(args) > 1 {
		if cmd = LookupSub(parent, args[1]); cmd == nil {
			return nil, UnknownSubcommand(parent, args)
		}
	}
	if !cmd.ArityOK(len(args)) {
		return nil, cmd.ArityError()
	}
	return cmd, ""
}

// SortDenied returns the error for a SORT that is denied because of its option BY or GET, and "" if bad is a key.
//
// Deprecated: Use the method Reply of [Denial].
func SortDenied(cmd *Command, bad string) Error {
	if reply := DeniedKey.Reply("", cmd, bad); reply != NoPermKey {
		return reply
	}
	return ""
}

// Batch encodes write operations as the data of one entry.
//
// Deprecated: Use [BatchWriter].
type Batch struct {
	BatchWriter
	whole []byte // the result of Whole
}

// As sets the user whose rights apply to scripts in the next operation.
func (b *Batch) As(user string) { b.AsUser(user) }

// Full marks the next operation as proposed while memory was above maxmemory.
func (b *Batch) Full() { b.OverMaxMemory() }

// AdoptRoom is the number of bytes that Adopt leaves free in front of the batch.
//
// Deprecated: Use the method Around of [BatchWriter], which takes the room as an argument.
const AdoptRoom = 64

// Adopt adds a command to the batch without copying the large argument args[big], which lies at buf[at:]. The batch
// then owns buf. Adopt returns false and changes nothing if the batch is not empty, if the other arguments do not fit
// in buf around the large argument, or if that argument is below 64 KiB, where a copy is cheap.
func (b *Batch) Adopt(db int, args [][]byte, big int, buf []byte, at int) bool {
	if b.Size() > 0 {
		return false
	}
	b.whole = b.Around(buf, at, at+len(args[big]), AdoptRoom, func() { b.Command(db, args) })
	return b.whole != nil
}

// Whole returns the encoded batch together with the free space that Adopt has left in front of it. It returns nil
// unless Adopt has succeeded.
func (b *Batch) Whole() []byte { return b.whole }

// Reset empties the batch. It keeps the buffer for reuse, unless the buffer came from Adopt and so belongs to a log
// entry.
func (b *Batch) Reset() {
	if b.whole != nil {
		*b = Batch{}
	}
	b.BatchWriter.Reset()
}

// Timers returns the result of Engine.Timers.
//
// Deprecated: Use Engine.Timers, whose result has a type.
func Timers(e *Engine) any { return e.Timers() }
