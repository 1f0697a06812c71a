// Package eras checks a history of transactions across a loss of log entries.
package eras

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history/serial"
)

// An Era is a period of the transaction history that ends when the cluster loses log entries. All transactions up to
// the loss, including the lost transactions, must fit one serial order. The surviving data must be a state that
// occurred in that order. The next era uses new lists.
type Era struct {
	History []*serial.Transaction // transactions that began and ended in this era
	Late    []*serial.Transaction // writes that may have taken effect in this era or later
	Last    []*serial.Transaction // reads of this era's lists at the end of the run
	Keys    []string

	Over   bool
	Moment time.Duration       // when the entries were lost; later reads may see only the surviving data
	Kept   *serial.Transaction // a read of the data that survived the loss; nil if unknown
}

// Check returns an error if the era's history is not serializable. If the era ended with a loss of entries, the
// histories before and after the loss are checked separately.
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
	// Add a transaction of unknown outcome only if it took effect after the loss. Otherwise the values that it read
	// under WATCH may be among the lost data.
	for _, t := range slices.Concat(e.Late, e.History) {
		has := func(read *serial.Transaction) bool { return isIn(t, read) }
		if t.Outcome == serial.Unknown && !has(e.Kept) && slices.ContainsFunc(e.Last, has) {
			after = append(after, t)
		}
	}
	return serial.Check(after)
}

// isIn reports whether the transaction read saw any element that the transaction t appended.
func isIn(t, read *serial.Transaction) bool {
	return slices.ContainsFunc(t.Ops, func(op serial.Op) bool {
		has := func(of serial.Op) bool { return of.Key == op.Key && slices.Contains(of.List, op.Append) }
		return op.Append != "" && slices.ContainsFunc(read.Ops, has)
	})
}
