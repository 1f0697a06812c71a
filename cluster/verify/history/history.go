// Package history generates calls on single keys, and checks with porcupine whether their replies are linearizable.
//
//	k := history.Key{Type: history.Register, Name: "r1"}
//	a := history.Call{Client: 1, Kind: history.Write, Arg: "x", Begin: 0, End: 10}
//	multi, commands := k.Commands(&a)   // SET r1 x
//	a.Reply = history.ReplyText(reply)
//	verdict := k.Check([]*history.Call{&a, &b}, 10*time.Second)
//
// The simulator and the torture command both use it.
package history

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Type is the data type of a test key. It determines which kinds of calls may be used on the key.
type Type byte

const (
	Register Type = 'r' // Read, Write, Watch, Exec, Recreate, Replace
	Counter  Type = 'c' // Read, Add
	Text     Type = 'a' // Read, Append
	Pair     Type = 'p' // two strings that are always written together: Read, Write
	Expiring Type = 'e' // Read, Write; a value may vanish at any time
	Queue    Type = 'q' // Read, Push, Pop, BlockingPop, BlockingMove
)

// Kind identifies the operation that a Call performs.
type Kind int

const (
	Write        Kind = iota
	Exec              // a write that fails if the key changed after the client's last Watch
	Recreate          // DEL and SET in one transaction, also to the same value
	Replace           // a script that writes if the value is Old
	Add               // increments a counter by Arg
	Append            // appends Arg to a string
	Push              // adds Arg to the end of a queue
	Pop               // removes the first element of a queue
	BlockingPop       // BLPOP with the timeout Arg
	BlockingMove      // moves the first element of a queue to its end; Arg is the timeout
	Read              // reads the value; this kind and the following ones change no data
	Watch
)

var kindNames = [...]string{"write", "exec", "recreate", "replace", "add", "append", "push", "pop", "blocking pop", "blocking move", "read", "watch"}

func (k Kind) String() string { return kindNames[k] }

// Key describes a key under test. Only the calls that suit its Type may be used on it.
type Key struct {
	Type  Type
	Name  string
	Moves bool // the key may move between shards, so an Exec may abort although the key is unchanged
}

// Call is one call on a key, and its reply.
type Call struct {
	Client     int
	Seq        int // the call's position in its client's pipeline; 0 if the client does not pipeline
	Kind       Kind
	Arg        string        // the argument, without spaces; queue elements must be unique
	Old        string        // the value that a Replace expects to find
	TTL        time.Duration // the time to live, for a Write to an Expiring key
	Other      bool          // use an equivalent script, or for a Read a transaction, instead of the command
	Watches    bool          // this Read is a Watch, too
	Begin, End time.Duration // when the call was sent and answered, on a clock that all clients share
	Reply      string        // see ReplyText
	Unknown    bool          // the outcome is unknown: the call took effect before End, or not at all
}

// Never is the End time of an unanswered call that may still take effect at any time.
const Never = time.Duration(math.MaxInt64)

// OK and Null are the results of ReplyText for an OK status reply and a null reply.
const (
	OK   = "+OK"
	Null = "(nil)"
)

// ReplyText formats a RESP reply as one line of text for comparison. A bulk string is returned as it is, without
// quotes or a prefix.
func ReplyText(v client.Value) string {
	switch {
	case v.Null:
		return Null
	case v.Kind == client.Status, v.Kind == client.ErrorKind:
		return string(v.Kind) + v.Str
	case v.Kind == client.Integer:
		return strconv.FormatInt(v.Int, 10)
	case v.Kind != client.Array:
		return v.Str
	}
	s := "*" + strconv.Itoa(len(v.Elems))
	for _, e := range v.Elems {
		s += " " + ReplyText(e)
	}
	return s
}

const (
	scriptReplace = `if (redis.call('GET', KEYS[1]) or '') == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0`
	scriptAdd     = `local n = (redis.call('GET', KEYS[1]) or 0) + ARGV[1] redis.call('SET', KEYS[1], n) return n`
	scriptPush    = `redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('LLEN', KEYS[1])`
	scriptPop     = `return redis.call('LPOP', KEYS[1])`
)

// Commands returns the Redis commands that perform call c on key k. If multi is true, the caller must wrap them in
// MULTI and EXEC, and record the reply to EXEC as the call's reply.
func (k Key) Commands(c *Call) (multi bool, commands [][]string) {
	command := func(words ...string) (bool, [][]string) { return false, [][]string{words} }
	script := func(text string, args ...string) (bool, [][]string) {
		return command(append([]string{"EVAL", text, "1", k.Name}, args...)...)
	}
	a, b := k.Name+"a", k.Name+"b"

	switch c.Kind {
	case Write:
		switch k.Type {
		case Pair:
			return true, [][]string{{"SET", a, c.Arg}, {"SET", b, c.Arg}}
		case Expiring:
			return command("SET", k.Name, c.Arg, "PX", strconv.FormatInt(c.TTL.Milliseconds(), 10))
		}
		return command("SET", k.Name, c.Arg)
	case Exec:
		return true, [][]string{{"SET", k.Name, c.Arg}}
	case Recreate:
		return true, [][]string{{"DEL", k.Name}, {"SET", k.Name, c.Arg}}
	case Replace:
		return script(scriptReplace, c.Old, c.Arg)
	case Add:
		if c.Other {
			return script(scriptAdd, c.Arg)
		}
		return command("INCRBY", k.Name, c.Arg)
	case Append:
		return command("APPEND", k.Name, c.Arg)
	case Push:
		if c.Other {
			return script(scriptPush, c.Arg)
		}
		return command("RPUSH", k.Name, c.Arg)
	case Pop:
		return script(scriptPop, c.Arg)
	case BlockingPop:
		return command("BLPOP", k.Name, c.Arg)
	case BlockingMove:
		return command("BLMOVE", k.Name, k.Name, "LEFT", "RIGHT", c.Arg)
	case Watch:
		return command("WATCH", k.Name)
	}

	// The remaining kind is Read, whose command depends on the key's type.
	switch {
	case k.Type == Queue:
		return command("LRANGE", k.Name, "0", "-1")
	case k.Type == Pair && c.Other:
		return true, [][]string{{"GET", a}, {"GET", b}}
	case k.Type == Pair:
		return command("MGET", a, b)
	}
	return command("GET", k.Name)
}

// String describes a call for people.
func (c *Call) String() string {
	reply := c.Reply
	if c.Unknown {
		reply = "unknown"
	}
	return fmt.Sprintf("%v %s -> %s", c.Kind, short(strings.TrimSpace(c.Old+" "+c.Arg)), short(reply))
}

func short(s string) string {
	if len(s) > 200 {
		return s[:80] + "..." + s[len(s)-100:]
	}
	return s
}
