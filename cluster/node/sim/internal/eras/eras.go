// Package eras checks a history of transactions across a loss of log entries.
package eras

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history/serial"
)

// An Era of transactions ends when the cluster goes on without some entries that it has had. Until then, all that
// clients have seen must fit one order, also what is lost. What is left must be a state that was. New lists are used
// from then on.
type Era struct {
	History []*serial.Transaction // that began and ended in it
	Late    []*serial.Transaction // that may have happened in it, or later
	Last    []*serial.Transaction // reads of its lists when all is over
	Keys    []string

	Over   bool
	Moment time.Duration       // when the entries were lost: a read after that may come from what is left
	Kept   *serial.Transaction // reads what is left; nil: unknown
}

// Check checks the time before and the time after the loss, if there was one.
func (e *Era) Check() error {
	if !e.Over {
		return serial.Check(e.History)
	}
	before := slices.Clone(e.Late)
	for _, t := range e.History {
		if t.Writes() || t.End < e.Moment {
			before = append(before, t)
		}
	}
	if e.Kept == nil {
		return serial.Check(before)
	}
	if err := serial.Check(append(before, e.Kept)); err != nil {
		return err
	}
	start := &serial.Transaction{}
	for _, op := range e.Kept.Ops {
		for _, element := range op.List {
			start.Ops = append(start.Ops, serial.Op{Key: op.Key, Append: element})
		}
	}
	after := append([]*serial.Transaction{start}, e.Last...)
	for _, t := range slices.Concat(e.Late, e.History) { // what it has watched may be lost, unless it has happened
		has := func(read *serial.Transaction) bool { return isIn(t, read) }
		if t.Outcome == serial.Unknown && !has(e.Kept) && slices.ContainsFunc(e.Last, has) {
			after = append(after, t)
		}
	}
	return serial.Check(after)
}

// isIn reports whether a read has an element of a transaction.
func isIn(t, read *serial.Transaction) bool {
	return slices.ContainsFunc(t.Ops, func(op serial.Op) bool {
		has := func(of serial.Op) bool { return of.Key == op.Key && slices.Contains(of.List, op.Append) }
		return op.Append != "" && slices.ContainsFunc(read.Ops, has)
	})
}
