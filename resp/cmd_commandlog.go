package resp

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// COMMANDLOG has three logs: slow calls, large requests and large replies. SLOWLOG accesses the log of slow calls.

var _ = sessionCommand("commandlog|help", 2, anytime, cmdHelp)
var _ = sessionCommand("commandlog|get", 4, anytime|engine.Admin, cmdCommandlogGet).onAllNodes(answerCommandlogGet)
var _ = sessionCommand("slowlog|help", 2, anytime, cmdHelp)
var _ = sessionCommand("slowlog|get", -2, anytime|engine.Admin, cmdCommandlogGet).onAllNodes(answerCommandlogGet)

// cmdCommandlogGet implements COMMANDLOG GET and SLOWLOG GET. It merges the entries of all nodes, newest first.
func cmdCommandlogGet(c *Conn, args [][]byte, r engine.Reply) {
	log, count, e := parseCommandlogGet(args)
	if e != "" {
		r.Err(e)
		return
	}
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		all := c.srv.meter.loggedCalls(log, count)
		for _, other := range replies {
			for _, text := range other {
				if call := (callRecord{}); decodeRecord(text, &call) {
					all = append(all, stats.LoggedCall(call))
				}
			}
		}

		slices.SortStableFunc(all, func(a, b stats.LoggedCall) int { return cmp.Compare(b.UnixSec, a.UnixSec) })
		all = all[:min(len(all), count)]
		r.Array(len(all))
		for i := range all {
			replyLoggedCall(&all[i], r)
		}
	})
}

// answerCommandlogGet returns this node's entries, as encoded records, for a COMMANDLOG GET or SLOWLOG GET that another
// node has received.
func answerCommandlogGet(s *Server, args [][]byte) (texts []string) {
	log, count, e := parseCommandlogGet(args)
	if e != "" {
		return nil
	}
	for _, call := range s.meter.loggedCalls(log, count) {
		texts = append(texts, encodeRecord((*callRecord)(&call)))
	}
	return texts
}

// parseCommandlogGet parses COMMANDLOG GET or SLOWLOG GET, and returns which log to read and how many entries. SLOWLOG
// GET always reads the slow log, and its count is optional.
func parseCommandlogGet(args [][]byte) (log, count int, e engine.Error) {
	switch {
	case len(args) == 2:
		return stats.SlowCalls, 10, ""
	case len(args) > 3 && engine.EqualFold(args[0], "slowlog"):
		return 0, 0, errSubcommandOrArity("SLOWLOG", args[1])
	}

	n, ok := value.ParseInt(args[2])
	if !ok || n < -1 {
		return 0, 0, "ERR count should be greater than or equal to -1"
	}
	// The syntax is COMMANDLOG GET count type, and a count of -1 asks for all entries.
	if n == -1 {
		n = math.MaxInt
	}
	log, e = parseLogType(args, 3)
	return log, int(n), e
}

// parseLogType returns the index of the command log that args[i] names. For SLOWLOG, which has no such argument, it
// returns the slow log.
func parseLogType(args [][]byte, i int) (log int, e engine.Error) {
	if engine.EqualFold(args[0], "slowlog") {
		return stats.SlowCalls, ""
	}
	for log, name := range stats.LogNames {
		if engine.EqualFold(args[i], name) {
			return log, ""
		}
	}
	return 0, "ERR type should be one of the following: slow, large-request, large-reply"
}

// loggedCalls returns the last calls in a log of this node, the newest first. Their IDs are unique in the
// cluster.
func (m *meter) loggedCalls(log, count int) []stats.LoggedCall {
	all := m.logs[log].Entries()
	all = slices.Clone(all[len(all)-min(len(all), count):])
	slices.Reverse(all)
	for i := range all {
		all[i].ID = int64(m.ids.withNodeSuffix(uint64(all[i].ID)))
	}
	return all
}

func replyLoggedCall(call *stats.LoggedCall, r engine.Reply) {
	r.Array(6)
	r.Int(call.ID)
	r.Int(call.UnixSec)
	r.Int(call.Value)
	r.Array(len(call.Args))
	for _, a := range call.Args {
		r.BulkString(a)
	}
	r.BulkString(call.Addr)
	r.BulkString(call.Name)
}

type callRecord stats.LoggedCall

// values lists the fields of a command log entry in the order in which nodes encode them for each other.
func (c *callRecord) values() []any {
	return []any{&c.ID, &c.UnixSec, &c.Value, &c.Addr, &c.Name, &c.Args}
}

var _ = sessionCommand("commandlog|len", 3, anytime|engine.Admin, cmdCommandlogLen).onAllNodes(answerCommandlogLen)
var _ = sessionCommand("slowlog|len", 2, anytime|engine.Admin, cmdCommandlogLen).onAllNodes(answerCommandlogLen)

func cmdCommandlogLen(c *Conn, args [][]byte, r engine.Reply) {
	log, e := parseLogType(args, 2)
	if e != "" {
		r.Err(e)
		return
	}
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		n := len(c.srv.meter.logs[log].Entries())
		for _, other := range replies {
			n += sumDecimals(other)
		}
		r.Int(int64(n))
	})
}

// answerCommandlogLen returns this node's count for a COMMANDLOG LEN or SLOWLOG LEN that another node has received.
func answerCommandlogLen(s *Server, args [][]byte) []string {
	log, e := parseLogType(args, 2)
	if e != "" {
		return nil
	}
	return []string{strconv.Itoa(len(s.meter.logs[log].Entries()))}
}

var _ = sessionCommand("commandlog|reset", 3, anytime|engine.Admin, cmdCommandlogReset).
	onAllNodes(answerCommandlogReset)
var _ = sessionCommand("slowlog|reset", 2, anytime|engine.Admin, cmdCommandlogReset).onAllNodes(answerCommandlogReset)

func cmdCommandlogReset(c *Conn, args [][]byte, r engine.Reply) {
	log, e := parseLogType(args, 2)
	if e != "" {
		r.Err(e)
		return
	}
	c.srv.meter.logs[log].Reset()
	c.askOthers(args, r, replyOK)
}

// answerCommandlogReset clears this node's log for a COMMANDLOG RESET or SLOWLOG RESET that another node has received.
func answerCommandlogReset(s *Server, args [][]byte) []string {
	if log, e := parseLogType(args, 2); e == "" {
		s.meter.logs[log].Reset()
	}
	return nil
}
