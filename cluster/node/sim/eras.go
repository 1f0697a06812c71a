package sim

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/node/history/serial"
	"github.com/laurocaetano/foxtail/cluster/node/sim/internal/eras"
)

type era = eras.Era

// cut implements witness.
func (x *transactions) cut(group uint32, to uint64) {
	b := x.w.checkers[group-1]
	if !slices.Contains(x.w.withSessions(), b) {
		return
	}
	x.era.Over, x.era.Moment = true, b.replaced.last().moment
	if !x.w.shards { // with shards, the lists may be on the other shard
		x.era.Kept = x.left(group, to)
	}
	x.begin()
}

// left returns a transaction that reads all current lists as of the given log index. It returns nil if no running node
// has applied exactly up to that index.
func (x *transactions) left(group uint32, to uint64) *serial.Transaction {
	for _, p := range x.w.procs {
		if p.node == nil || p.machines[group] == nil || p.machines[group].stray || p.machines[group].state().Applied() != to {
			continue
		}
		read := &serial.Transaction{End: serial.Never}
		for _, key := range x.era.Keys {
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

// add records a finished transaction in the history of the era (see eras.Era) whose lists the transaction used.
func (x *transactions) add(t *sentTransaction) {
	switch {
	case t.era == x.era:
		t.era.History = append(t.era.History, t.Transaction)
	case t.isLast && t.Outcome == serial.Done:
		t.era.Last = append(t.era.Last, t.Transaction)
	case t.Writes():
		unsure := *t.Transaction
		unsure.Ops = slices.Clone(t.Ops[t.Watched:])
		unsure.Watched = 0
		for i := range unsure.Ops {
			unsure.Ops[i].Len = 0
		}
		unsure.Unanswered()
		t.era.Late = append(t.era.Late, &unsure)
	}
}
