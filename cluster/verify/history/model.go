package history

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Verdict is the result of a linearizability check: Legal, Illegal or Undecided.
type Verdict = porcupine.CheckResult

const (
	Legal     = porcupine.Ok
	Illegal   = porcupine.Illegal
	Undecided = porcupine.Unknown // the search took too long
)

// Check tests whether the calls on key k are linearizable. It returns Undecided if the search takes longer than limit.
func (k Key) Check(calls []*Call, limit time.Duration) Verdict {
	return porcupine.CheckOperationsTimeout(k.model(calls), operations(calls), limit)
}

// Draw writes an HTML page to path that visualizes the calls and their longest partial linearizations.
func (k Key) Draw(path string, calls []*Call, limit time.Duration) error {
	m := k.model(calls)
	_, info := porcupine.CheckOperationsVerbose(m, operations(calls), limit)
	return porcupine.VisualizePath(m, info, path)
}

func operations(calls []*Call) (ops []porcupine.Operation) {
	for _, c := range calls {
		if !slices.ContainsFunc(calls, c.isImpliedBy) && !c.isUnseenIncrement(calls) {
			ops = append(ops, porcupine.Operation{ClientId: c.Client, Input: c, Output: c, Call: int64(c.Begin), Return: int64(c.End)})
		}
	}
	return ops
}

// isImpliedBy reports whether c is a read that can be linearized next to other, wherever other is linearized: other is
// a read with the same reply that began after c and ended before c. The search leaves such reads out, because it
// would try every subset of the reads that waited through the same stall.
func (c *Call) isImpliedBy(other *Call) bool {
	if !c.onlyReads() || !other.onlyReads() {
		return false
	}

	enclosesOther := c.Begin < other.Begin && other.End < c.End
	return enclosesOther && c.Reply == other.Reply
}

// isUnseenIncrement reports whether c is an increment that may take effect at any time, and whose amount exceeds every
// reply. A counter only grows, so such a call can only follow all answered calls. The search leaves such increments
// out, because it would try every subset of them first.
func (c *Call) isUnseenIncrement(calls []*Call) bool {
	if c.Kind != Add || !c.Unknown || c.End != Never {
		return false
	}

	return !slices.ContainsFunc(calls, func(other *Call) bool { return count(other.Reply) >= count(c.Arg) })
}

// count returns the number in a counter's value, reply or increment. An absent counter counts as 0.
func count(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// onlyReads reports whether c is an answered read that neither watches the key nor has a place in a pipeline.
func (c *Call) onlyReads() bool { return c.Kind == Read && !c.Unknown && !c.Watches && c.Seq == 0 }

// clientsMax is the maximum number of clients that may use WATCH or pipelining on one key.
const clientsMax = 16

// state is the state of one key in the sequential model. It contains no slice or map, because porcupine compares
// states with ==.
type state struct {
	value   string // the key's value, or "" if absent; in a queue, a space follows each element
	watched [clientsMax]watched
	replied [clientsMax]uint16 // per client, the number of linearized pipelined calls with a known outcome
}

// watched records whether a client watches the key, and whether the key has changed since the client's WATCH.
type watched byte

const (
	not       watched = iota
	unchanged         // the key has not changed since the client's WATCH
	changed
)

// hints holds facts that are precomputed from the whole history. They speed up the search for a linearization by
// rejecting orders that would fail later.
type hints struct {
	key     Key
	client  map[int]int     // maps a client to its index in state.watched and state.replied
	order   map[*Call]int   // each pipelined call's position among its client's replies, from 1
	longest string          // the longest value read; with only appends, all other reads are its prefixes
	missing map[string]bool // queue elements that only a call of unknown outcome can have popped
}

// model returns the sequential model against which porcupine checks the given calls on k.
func (k Key) model(calls []*Call) porcupine.Model {
	// The hints are facts about the whole history, with which the search rejects hopeless orders early.
	h := &hints{key: k, client: map[int]int{}, order: map[*Call]int{}, missing: map[string]bool{}}
	var lastRead *Call
	replies := map[int]int{}
	for _, c := range slices.SortedFunc(slices.Values(calls), func(a, b *Call) int { return cmp.Compare(a.Seq, b.Seq) }) {
		usesWatch := c.Kind == Watch || c.Kind == Exec || c.Watches
		needsClientState := c.Seq > 0 || usesWatch
		if _, ok := h.client[c.Client]; !ok && needsClientState {
			h.client[c.Client] = len(h.client)
		}
		if c.Seq > 0 && !c.Unknown {
			replies[c.Client]++
			h.order[c] = replies[c.Client]
		}

		if c.Kind == Read {
			if lastRead == nil || c.Begin > lastRead.Begin {
				lastRead = c
			}
			if c.Reply != Null && len(c.Reply) > len(h.longest) {
				h.longest = c.Reply
			}
		}
		if c.Kind == Push {
			h.missing[c.Arg] = true
		}
	}

	for _, c := range calls {
		accountsForElements := c.Kind == Pop || c.Kind == BlockingPop || c == lastRead
		if !c.Unknown && accountsForElements {
			for element := range strings.FieldsSeq(c.Reply) {
				delete(h.missing, element)
			}
		}
	}

	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return state{} },
		Step: func(before, _, call any) (bool, any) {
			s := before.(state)
			ok := h.step(&s, call.(*Call))
			return ok, s
		},
		// Without a hash, porcupine compares each new state with all states that the same set of calls has reached.
		Hash:              func(s any) uint64 { return maphash.Comparable(seed, s.(state)) },
		DescribeOperation: func(_, call any) string { return call.(*Call).String() },
		DescribeState:     func(s any) string { return short(s.(state).value) },
	}
}

// step applies call c to the model state s, and reports whether the call's recorded reply is possible in that state.
func (h *hints) step(s *state, c *Call) bool {
	at := h.client[c.Client]
	// A client's pipelined calls must take effect in the order of their replies.
	if order := h.order[c]; order > 0 {
		s.replied[at]++
		if int(s.replied[at]) != order {
			return false
		}
	}

	switch c.Kind {
	case Watch:
		s.watched[at] = unchanged
		return c.says(OK)
	case Read:
		if c.Watches {
			s.watched[at] = unchanged
		}
		if h.key.Type == Expiring && c.says(Null) {
			s.value = ""
		}
		return c.says(h.key.Type.read(s.value))
	case Write:
		s.set(c.Arg)
		if h.key.Type == Pair {
			return c.says("*2 " + OK + " " + OK)
		}
		return c.says(OK)
	case Exec:
		isAborted := c.says(Null) && !c.Unknown
		if h.key.Moves && isAborted {
			return true
		}
		// A client that watches an absent key may see the DEL of another one as a change.
		isAbortedWhileAbsent := s.value == "" && isAborted
		if s.watched[at] != unchanged || isAbortedWhileAbsent {
			return c.says(Null)
		}
		s.set(c.Arg)
		return c.says("*1 " + OK)
	case Recreate:
		deleted := min(len(s.value), 1)
		s.set(c.Arg)
		return c.says(fmt.Sprintf("*2 %d %s", deleted, OK))
	case Replace:
		if s.value != c.Old {
			return c.says("0")
		}
		s.set(c.Arg)
		return c.says("1")
	case Add:
		s.value = strconv.Itoa(count(s.value) + count(c.Arg))
		return c.says(s.value)
	case Append:
		s.value += c.Arg
		agreesWithReads := strings.HasPrefix(h.longest, s.value) || strings.HasPrefix(s.value, h.longest)
		return agreesWithReads && c.says(strconv.Itoa(len(s.value)))
	case Push:
		s.value += c.Arg + " "
		return c.says(strconv.Itoa(strings.Count(s.value, " ")))
	}
	return h.take(s, c)
}

// take applies a Pop, BlockingPop or BlockingMove call to the model of a queue, and reports whether its recorded reply
// is possible.
func (h *hints) take(s *state, c *Call) bool {
	// The model of a queue is a string in which a space follows each element.
	first, rest, ok := strings.Cut(s.value, " ")
	switch {
	case !ok:
		return c.says(Null)
	case c.Kind == BlockingMove:
		s.value = rest + first + " "
		return c.says(first)
	case c.Unknown && !h.missing[first]:
		return true // another client got the element
	}
	s.value = rest
	if c.Kind == BlockingPop {
		first = "*2 " + h.key.Name + " " + first
	}
	return c.says(first)
}

// says reports whether the call's reply equals want. A call of unknown outcome matches any reply.
func (c *Call) says(want string) bool { return c.Unknown || c.Reply == want }

func (s *state) set(value string) {
	s.value = value
	for i, w := range s.watched {
		if w == unchanged {
			s.watched[i] = changed
		}
	}
}

// read returns the expected reply to a Read of a key of type t that holds value.
func (t Type) read(value string) string {
	switch t {
	case Queue:
		return strings.TrimSuffix("*"+strconv.Itoa(strings.Count(value, " "))+" "+value, " ")
	case Pair:
		value = cmp.Or(value, Null)
		return "*2 " + value + " " + value
	}
	return cmp.Or(value, Null)
}
