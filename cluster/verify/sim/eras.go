package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history/serial"
)

// An era is a period of the transaction history that ends when the cluster loses log entries. All transactions up to
// the loss, including the lost transactions, must fit one serial order. The surviving data must be a state that
// occurred in that order. The next era uses new lists.
type era struct {
	history []*serial.Transaction // transactions that began and ended in this era
	late    []*serial.Transaction // writes that may have taken effect in this era or later
	last    []*serial.Transaction // reads of this era's lists at the end of the run
	keys    []string

	over   bool
	moment time.Duration       // when the entries were lost; later reads may see only the surviving data
	kept   *serial.Transaction // a read of the data that survived the loss; nil if unknown
}

// check returns an error if the era's history is not serializable. If the era ended with a loss of entries, the
// histories before and after the loss are checked separately.
func (e *era) check() error {
	if !e.over {
		return serial.Check(e.history)
	}

	before := slices.Clone(e.late)
	for _, t := range e.history {
		if t.Writes() || t.End < e.moment {
			before = append(before, t)
		}
	}
	if e.kept == nil {
		return serial.Check(before)
	}
	if err := serial.Check(append(before, e.kept)); err != nil {
		return err
	}

	// The history after the loss begins with an artificial transaction that appends all surviving elements.
	start := &serial.Transaction{}
	for _, op := range e.kept.Ops {
		for _, element := range op.List {
			start.Ops = append(start.Ops, serial.Op{Key: op.Key, Append: element})
		}
	}

	after := append([]*serial.Transaction{start}, e.last...)
	// Add a transaction of unknown outcome only if it took effect after the loss. Otherwise the values that it read
	// under WATCH may be among the lost data.
	for _, t := range slices.Concat(e.late, e.history) {
		has := func(read *serial.Transaction) bool { return isSeenBy(t, read) }
		if t.Outcome == serial.Unknown && !has(e.kept) && slices.ContainsFunc(e.last, has) {
			after = append(after, t)
		}
	}
	return serial.Check(after)
}

// isSeenBy reports whether the transaction read saw any element that the transaction t appended.
func isSeenBy(t, read *serial.Transaction) bool {
	return slices.ContainsFunc(t.Ops, func(op serial.Op) bool {
		has := func(of serial.Op) bool { return of.Key == op.Key && slices.Contains(of.List, op.Append) }
		return op.Append != "" && slices.ContainsFunc(read.Ops, has)
	})
}

// cut implements witness.
func (x *transactions) cut(group uint32, to uint64) {
	b := x.w.checkers[group-1]
	if !slices.Contains(x.w.withSessions(), b) {
		return
	}
	x.era.over, x.era.moment = true, b.replaced.last().moment
	if !x.w.shards { // with shards, the lists may be on the other shard
		x.era.kept = x.left(group, to)
	}
	x.begin()
}

// left returns a transaction that reads all current lists as of the given log index. It returns nil if no running node
// has applied exactly up to that index.
func (x *transactions) left(group uint32, to uint64) *serial.Transaction {
	for _, p := range x.w.procs {
		if !p.runs(group) || p.machines[group].stray || p.machines[group].state().Applied() != to {
			continue
		}

		read := &serial.Transaction{End: serial.Never}
		for _, key := range x.era.keys {
			read.Ops = append(read.Ops, serial.Op{Key: key, List: strings.Fields(view(p.machines[group].state(), "LRANGE", key, "0", "-1"))[1:]})
		}
		return read
	}
	return nil
}

// begin starts a new era, which is a period without a loss of log entries, and switches the clients to new lists.
func (x *transactions) begin() {
	x.era = &era{}
	x.eras = append(x.eras, x.era)
	for _, t := range x.tags {
		x.renew(t)
	}
}

// add records a finished transaction in the history of the era whose lists the transaction used.
func (x *transactions) add(t *sentTransaction) {
	switch {
	case t.era == x.era:
		t.era.history = append(t.era.history, t.Transaction)
	case t.isLast && t.Outcome == serial.Done:
		t.era.last = append(t.era.last, t.Transaction)
	case t.Writes():
		// Entries were lost while the transaction was in flight. Its writes may have taken effect before or after the
		// loss, so the transaction is recorded with an unknown outcome and without its observations.
		unsure := *t.Transaction
		unsure.Ops = slices.Clone(t.Ops[t.Watched:])
		unsure.Watched = 0
		for i := range unsure.Ops {
			unsure.Ops[i].Len = 0
		}
		unsure.Unanswered()
		t.era.late = append(t.era.late, &unsure)
	}
}
