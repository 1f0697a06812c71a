package core

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine/replytext"
)

// These error replies are shared by several command families. Their texts match Redis.
const (
	ErrWrongType     Error = "WRONGTYPE Operation against a key holding the wrong kind of value"
	ErrSyntax        Error = "ERR syntax error"
	ErrNotInt        Error = "ERR value is not an integer or out of range"
	ErrNotFloat      Error = "ERR value is not a valid float"
	ErrNoSuchKey     Error = "ERR no such key"
	ErrDBRange       Error = "ERR DB index is out of range"
	ErrSameObject    Error = "ERR source and destination objects are the same"
	ErrOutOfRange    Error = "ERR value is out of range"
	ErrNotPositive   Error = "ERR value is out of range, must be positive"
	ErrInvalidCursor Error = "ERR invalid cursor"
	ErrTooLong       Error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
)

// errArity is the reply to a known command with a wrong number of arguments.
func errArity(c *Command) Error {
	name := c.Name
	if c.Flags&CatVectorSet != 0 { // Redis has these names in upper case
		name = strings.ToUpper(name)
	}
	return Error("ERR wrong number of arguments for '" + name + "' command")
}

// ArityError is the reply to a command with a wrong number of arguments.
func (c *Command) ArityError() Error { return errArity(c) }

// ArityOK reports whether the command accepts n arguments, including the command name.
func (c *Command) ArityOK(n int) bool {
	if c.Arity >= 0 {
		return n == c.Arity
	}
	return n >= -c.Arity
}

// UnknownCommand returns the error reply for an unknown command name. The reply quotes at most 128 bytes of the name,
// and about 128 bytes of all arguments together.
func UnknownCommand(args [][]byte) Error {
	const most = 128
	var b strings.Builder
	fmt.Fprintf(&b, "ERR unknown command '%s', with args beginning with: ", Truncate(args[0], most))
	begin := b.Len()
	for _, a := range args[1:] {
		used := b.Len() - begin
		if used >= most {
			break
		}
		fmt.Fprintf(&b, "'%s' ", Truncate(a, most-used))
	}
	return Error(OneLine(b.String()))
}

// UnknownSubcommand is the reply to an unknown subcommand of parent.
func UnknownSubcommand(parent *Command, args [][]byte) Error {
	return Error(OneLine(fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.", Truncate(args[1], 128),
		strings.ToUpper(parent.Name))))
}

// Truncate shortens client input for quoting in an error message. It cuts b at the first zero byte, as Redis does, and
// then limits the result to the given maximum length.
func Truncate(b []byte, most int) []byte {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	return b[:min(len(b), most)]
}

// OneLine returns s without line breaks, so that quoted client input cannot break the RESP framing of an error reply.
func OneLine(s string) string { return replytext.OneLine(strings.Trim(s, "\r\n")) }
