// Package serial checks whether transactions over several keys are strictly serializable: whether they can have run in
// a serial order, each atomically at some time between its call and its reply.
//
//	t := serial.Draw(rng, []string{"a", "b", "c"}, "1.7") // appends to some keys and reads others
//	...                                                   // send t.Commands(form), then t.Replied(reply)
//	err := serial.Check([]*serial.Transaction{t, u, v})   // names what contradicts itself
//
// The keys are lists that only grow, each element is unique, and a read returns the whole list. Thus a read says in
// which order its key was changed, which transactions came before it, and which came later. These dependencies, the
// times of calls and replies, and the order of a connection's requests are the edges of a graph. A cycle in it is a
// contradiction: each of its transactions came before itself. Jepsen's Elle checks list-append in this way. It takes
// linear time.
//
// # What it proves
//
// Without an error, and if all keys are read in the end, there is an order of the transactions that explains every
// reply and keeps real time. So there is no lost update, no lost or repeated append, no read of a part of a
// transaction, no stale read, and no transaction that was refused and happened all the same.
//
// It says nothing of appends that nobody has read and whose reply is unknown, nor of commands that are not used here.
package serial

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Outcome says whether a transaction took effect, as far as its client knows.
type Outcome byte

const (
	Done    Outcome = iota
	Unknown         // the transaction took effect between Begin and End, or not at all
	Refused         // the transaction certainly did not take effect
)

// Never is the End time of an unanswered transaction that may still take effect at any time.
const Never = time.Duration(math.MaxInt64)

// Transaction records a group of list operations that must take effect atomically, with its timing and outcome.
type Transaction struct {
	Client int
	// Line, if not 0, identifies the connection. Transactions of one connection must take effect in their recorded
	// order.
	Line       int
	Begin, End time.Duration // when it was sent and answered, on a clock that all clients share
	Outcome    Outcome
	Ops        []Op
	// Watched is the number of leading Ops that are reads made under WATCH. A successful EXEC confirms their results.
	Watched int
}

// Op appends to a list, or reads it.
type Op struct {
	Key    string
	Append string // the unique element to append, or "" for a read
	Len    int    // the list's length after the append, or 0 if unknown
	// List is the result of a read. A transaction of unknown outcome keeps only its reads made under WATCH.
	List []string
}

// Check returns an error that describes an anomaly if the transactions are not strictly serializable.
func Check(all []*Transaction) error {
	h := &history{all: all, appends: map[string]*appended{}, keys: map[string]*versions{}}
	if err := h.collect(); err != nil {
		return err
	}
	if err := h.arrange(); err != nil {
		return err
	}
	if err := h.compare(); err != nil {
		return err
	}
	return h.order()
}

// history is the checker's working state: the transactions, which of them took effect, and the inferred order of each
// list's elements.
type history struct {
	all      []*Transaction
	happened []bool
	appends  map[string]*appended // by element
	keys     map[string]*versions
}

// versions holds the inferred order of the appends to one list. Version n of the list consists of its first n
// elements.
type versions struct {
	name  string
	order []*appended // the elements by position, as known from reads and RPUSH replies; nil where unknown
	read  int         // length of the longest read
	by    int         // the transaction that made the longest read
	later []int       // transactions with an append that came after the longest read, at an unknown place
}

// appended records which transaction appended a list element, and the element's position.
type appended struct {
	element, key string
	by           int // the index of the appending transaction
	at           int // the position in the list, or -1 if no read or reply reveals it
}

func (h *history) key(name string) *versions {
	k := h.keys[name]
	if k == nil {
		k = &versions{name: name}
		h.keys[name] = k
	}
	return k
}

// collect finds all appends, and the longest read of each key.
func (h *history) collect() error {
	longest := map[*versions][]string{}
	for i, t := range h.all {
		for _, op := range t.Ops {
			k := h.key(op.Key)
			if op.Append == "" {
				if t.Outcome != Refused && len(op.List) > len(longest[k]) {
					longest[k] = op.List
					k.by = i
				}
				continue
			}

			if a := h.appends[op.Append]; a != nil {
				return fmt.Errorf("this history can't be checked: %s is appended twice, by\n%s\n%s", op.Append, h.describe(a.by), h.describe(i))
			}
			// The position -1 means unknown. The loop below fills in the positions that a read has shown.
			h.appends[op.Append] = &appended{op.Append, op.Key, i, -1}
		}
	}

	for k, list := range longest {
		for at, element := range list {
			switch a := h.appends[element]; {
			case a == nil || a.key != k.name:
				return fmt.Errorf("%s has %s, which nobody has appended to it:\n%s", k.name, element, h.describe(k.by))
			case a.at >= 0:
				return fmt.Errorf("%s has %s twice: a transaction was repeated\n%s\n%s", k.name, element, h.describe(a.by), h.describe(k.by))
			case h.all[a.by].Outcome == Refused:
				return fmt.Errorf("%s has %s, and the reply to its client was that this has not happened:\n%s\n%s", k.name, element, h.describe(a.by), h.describe(k.by))
			default:
				a.at = at
				k.order = append(k.order, a)
			}
		}
		k.read = len(list)
	}
	return nil
}

// arrange determines which transactions took effect. It then positions the elements that no read has returned, using
// the list lengths in the replies to RPUSH.
func (h *history) arrange() error {
	isReadAppend := func(op Op) bool { return op.Append != "" && h.appends[op.Append].at >= 0 }
	h.happened = make([]bool, len(h.all))
	for i, t := range h.all {
		h.happened[i] = t.Outcome == Done || slices.ContainsFunc(t.Ops, isReadAppend)
	}

	for i, t := range h.all {
		for _, op := range t.Ops {
			if op.Append == "" || !h.happened[i] {
				continue
			}

			a := h.appends[op.Append]
			k := h.keys[op.Key]
			// op.Len is 0 if the reply to RPUSH is unknown, and a.at is negative if no read has shown the element.
			switch at := op.Len - 1; {
			case op.Len > len(h.appends):
				return fmt.Errorf("%s has %d elements, more than were ever appended:\n%s", k.name, op.Len, h.describe(i))
			case op.Len == 0 && a.at < 0:
				k.later = append(k.later, i)
			case op.Len == 0 || a.at == at:
			case a.at >= 0:
				return fmt.Errorf("%s has %s at place %d, and the reply to its client was %d:\n%s", k.name, op.Append, a.at+1, op.Len, h.describe(i))
			case at < len(k.order) && k.order[at] != nil:
				other := k.order[at]
				return fmt.Errorf("%s was appended to %s at place %d, and %s is there: an append was lost\n%s\n%s\n%s",
					op.Append, k.name, op.Len, other.element, h.describe(i), h.describe(other.by), h.describe(k.by))
			default:
				k.order = append(k.order, make([]*appended, max(0, op.Len-len(k.order)))...)
				k.order[at], a.at = a, at
			}
		}
	}
	return nil
}

// compare checks that every read is a prefix of the longest read of its key, and that the operations within each
// transaction are consistent with each other.
func (h *history) compare() error {
	for i, t := range h.all {
		if !h.happened[i] {
			continue
		}
		for n, op := range t.Ops {
			k := h.keys[op.Key]
			for at, element := range op.List {
				if other := k.order[at].element; other != element {
					return fmt.Errorf("%s has %s at place %d in one read and %s in another one: what was read once has changed\n%s\n%s",
						k.name, element, at+1, other, h.describe(i), h.describe(k.by))
				}
			}
			for _, before := range t.Ops[:n] {
				if before.Key != op.Key {
					continue
				}
				if fault := h.compareOwn(before, op); fault != "" {
					return fmt.Errorf("%s:\n%s", fault, h.describe(i))
				}
			}
		}
	}
	return nil
}

// compareOwn checks two operations of one transaction on the same key, given in program order. It returns a
// description of their inconsistency, or "" if there is none.
func (h *history) compareOwn(first, second Op) (fault string) {
	// An element without a known position counts as the last one.
	place := func(op Op) int {
		if a := h.appends[op.Append]; a != nil && a.at >= 0 {
			return a.at
		}
		return math.MaxInt
	}
	switch {
	case first.Append != "" && second.Append != "":
		if place(first) > place(second) {
			return fmt.Sprintf("in %s, %s stands before %s, which the same transaction has appended before", first.Key, second.Append, first.Append)
		}
	case first.Append != "":
		if place(first) >= len(second.List) {
			return fmt.Sprintf("a transaction reads %s without %s, which it has appended itself", first.Key, first.Append)
		}
	case second.Append != "":
		if place(second) < len(first.List) {
			return fmt.Sprintf("a transaction reads %s with %s, which it appends later", first.Key, second.Append)
		}
	}
	return ""
}

// byTime returns the indexes of the transactions that took effect, sorted by the time that the callback returns.
func (h *history) byTime(of func(*Transaction) time.Duration) []int {
	var sorted []int
	for i := range h.all {
		if h.happened[i] {
			sorted = append(sorted, i)
		}
	}
	slices.SortStableFunc(sorted, func(a, b int) int { return cmp.Compare(of(h.all[a]), of(h.all[b])) })
	return sorted
}
