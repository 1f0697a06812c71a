package cursors

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// options are the arguments of WITHCURSOR.
type options struct {
	Index   string
	Count   int // rows in a page
	IdleMax time.Duration
}

func isWithCursor(arg []byte) bool { return engine.EqualFold(arg, "withcursor") }

// IsWanted reports whether args is an FT.AGGREGATE that contains the word WITHCURSOR, or the internal command that
// passes such a query to the next shard. The word could also be the value of another option, so only the command's
// reply shows whether a cursor is really opened.
func IsWanted(args [][]byte) bool {
	args = unwrap(args)
	return engine.EqualFold(args[0], "ft.aggregate") && slices.ContainsFunc(args[min(3, len(args)):], isWithCursor)
}

// unwrap returns the client's original command if args is an FT._RELAY, which carries a query from shard to shard. It
// returns any other command unchanged.
func unwrap(args [][]byte) [][]byte {
	if engine.EqualFold(args[0], "ft._relay") {
		args, _ = engine.Relayed(args)
	}
	return args
}

// optionsOf returns the options in the arguments of FT.AGGREGATE, which the engine has validated. The engine's parser
// reaches WITHCURSOR only by parsing every pipeline step, so the session scans for the options instead.
func optionsOf(args [][]byte) options {
	o := options{Index: string(args[1]), Count: defaultCount, IdleMax: idleMax}

	// The syntax is FT.AGGREGATE index query ... WITHCURSOR [COUNT n] [MAXIDLE ms]. At the start of an iteration,
	// follows says that args[i] comes directly after WITHCURSOR or one of its options. In the switch, follows also
	// requires a positive number after args[i].
	follows := false
	for i := 3; i+1 < len(args); i++ {
		n := 0
		if follows {
			n = positive(args[i+1])
		}
		switch follows = n > 0; {
		case follows && engine.EqualFold(args[i], "count"):
			o.Count = n
			i++
		case follows && engine.EqualFold(args[i], "maxidle"):
			o.IdleMax = time.Duration(min(n, int(idleMax.Milliseconds()))) * time.Millisecond
			i++
		default:
			follows = isWithCursor(args[i])
		}
	}
	return o
}

// positive reads a number as the engine does, which also accepts 2.0 and 1e3. The result is 0 for any other text.
func positive(arg []byte) int {
	if n, err := strconv.ParseFloat(string(arg), 64); err == nil && n >= 1 {
		return int(min(n, math.MaxInt32))
	}
	return 0
}

// Client is the sender of a command.
type Client struct {
	User string
	// Rights changes whenever the user's permissions do. It is empty for a user who may do everything.
	Rights string
	// Connection is the same only for commands whose sender has received all earlier pages. Empty: that is unknown.
	Connection string
	Proto      int
	DB         int  // is needed only to open a cursor
	IsRemote   bool // the client is connected to another node
}

type action int

const (
	actionRead action = iota
	actionDelete
	actionCollect
)

// Request is an FT.CURSOR command.
type Request struct {
	Client
	action action
	index  string
	id     uint64
	count  int // 0: as for the previous page
}

// Parse reads the arguments of FT.CURSOR. REQUIRES: there are at least four.
func Parse(args [][]byte, from Client) (r Request, fault engine.Error) {
	// The syntax is FT.CURSOR READ|DEL|GC index id, and READ may add COUNT n.
	r = Request{Client: from, index: string(args[2])}
	switch {
	case engine.EqualFold(args[1], "gc"):
		r.action = actionCollect
		return r, ""
	case engine.EqualFold(args[1], "del"):
		r.action = actionDelete
	case !engine.EqualFold(args[1], "read"):
		return r, engine.Error(fmt.Sprintf("ERR unknown subcommand '%.128s'. FT.CURSOR has READ, DEL and GC", args[1]))
	}

	id, err := strconv.ParseInt(string(args[3]), 10, 64)
	if err != nil {
		return r, "Bad cursor ID"
	}
	r.id = uint64(id)

	switch {
	case len(args) == 4:
	case len(args) != 6 || r.action != actionRead || !engine.EqualFold(args[4], "count"):
		return r, engine.Error(fmt.Sprintf("Unknown argument `%.128s`", args[4]))
	default:
		if r.count, err = strconv.Atoi(string(args[5])); err != nil || r.count < 0 {
			return r, engine.Error(fmt.Sprintf("Bad value for COUNT: `%.128s`", args[5]))
		}
	}
	return r, ""
}

// Node returns the last digits of the request's ID, which name the node of the cursor. ok is false for a request that
// any node can answer.
func (r *Request) Node() (digits uint64, ok bool) {
	return r.id % NodeStep, r.action != actionCollect && r.id >= NodeStep && r.id < idMax
}

// NotFound returns the error for a cursor that does not exist. reason may be empty.
func (r *Request) NotFound(reason string) engine.Error {
	text := fmt.Sprintf("Cursor not found, id: %d", int64(r.id))
	if r.action == actionDelete {
		text = "Cursor does not exist"
	}
	if reason != "" {
		text += " (" + reason + ": run FT.AGGREGATE again)"
	}
	return engine.Error(text)
}
