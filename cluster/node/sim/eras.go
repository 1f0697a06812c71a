package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history/serial"
)

// An era of transactions ends when the cluster goes on without some entries that it has had. Until then, all that
// clients have seen must fit one order, also what is lost. What is left must be a state that was. New lists are used
// from then on.
type era struct {
	history []*serial.Transaction // that began and ended in it
	late    []*serial.Transaction // that may have happened in it, or later
	last    []*serial.Transaction // reads of its lists when all is over
	keys    []string

	over   bool
	moment time.Duration       // when the entries were lost: a read after that may come from what is left
	kept   *serial.Transaction // reads what is left; nil: unknown
}

// cut implements witness.
func (x *transactions) cut(group uint32, to uint64) {
	b := x.w.checkers[group-1]
	if !slices.Contains(x.w.withSessions(), b) {
		return
	}
	x.era.over, x.era.moment = true, b.replaced.last().moment
	if !x.w.shards { // else the lists may be at the other one
		x.era.kept = x.left(group, to)
	}
	x.begin()
}

// left reads all lists as they were after an entry, if some node has that state now.
func (x *transactions) left(group uint32, to uint64) *serial.Transaction {
	for _, p := range x.w.procs {
		if p.node == nil || p.machines[group] == nil || p.machines[group].stray || p.machines[group].state().Applied() != to {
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

// begin begins an era.
func (x *transactions) begin() {
	x.era = &era{}
	x.eras = append(x.eras, x.era)
	for _, t := range x.tags {
		x.renew(t)
	}
}

// add adds a transaction that is over. It belongs to the era whose lists it has.
func (x *transactions) add(t *sentTransaction) {
	switch {
	case t.era == x.era:
		t.era.history = append(t.era.history, t.Transaction)
	case t.isLast && t.Outcome == serial.Done:
		t.era.last = append(t.era.last, t.Transaction)
	case t.Writes():
		unsure := *t.Transaction
		unsure.Ops, unsure.Watched = slices.Clone(t.Ops[t.Watched:]), 0
		for i := range unsure.Ops {
			unsure.Ops[i].Len = 0
		}
		unsure.Unanswered()
		t.era.late = append(t.era.late, &unsure)
	}
}

// check checks the time before and the time after the loss, if there was one.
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
	start := &serial.Transaction{}
	for _, op := range e.kept.Ops {
		for _, element := range op.List {
			start.Ops = append(start.Ops, serial.Op{Key: op.Key, Append: element})
		}
	}
	after := append([]*serial.Transaction{start}, e.last...)
	for _, t := range slices.Concat(e.late, e.history) { // what it has watched may be lost, unless it has happened
		if t.Outcome == serial.Unknown && !isIn(t, e.kept) && slices.ContainsFunc(e.last, func(read *serial.Transaction) bool { return isIn(t, read) }) {
			after = append(after, t)
		}
	}
	return serial.Check(after)
}

// isIn reports whether a read has an element of a transaction.
func isIn(t, read *serial.Transaction) bool {
	return slices.ContainsFunc(t.Ops, func(op serial.Op) bool {
		return op.Append != "" && slices.ContainsFunc(read.Ops, func(of serial.Op) bool { return of.Key == op.Key && slices.Contains(of.List, op.Append) })
	})
}
