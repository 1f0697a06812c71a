package node

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

// Any entry of a process lets its blocked calls pop elements again. A sweep, which stands here for all entries that
// are no batch of the server, must therefore follow a cancellation that has failed and waits to be repeated.
func TestSweepDoesNotOvertakeAFailedCancellation(t *testing.T) {
	l := newSingleNode(t)
	worker, writer := &singleNodeClient{node: l}, &singleNodeClient{node: l}
	worker.conn = l.Accept(worker, resp.Standalone)
	writer.conn = l.Accept(writer, resp.Standalone)
	writer.want("$-1", "EVAL", "for i = 1, 5000 do redis.call('SET', i, 'v', 'PX', 300) end", "0")
	worker.send("BLPOP", "jobs", "0")
	l.until("the call is blocked", time.Second, func() bool { return l.State().Blocked() == 1 })

	propose := l.proposeBatch
	hasFailed := false
	l.proposeBatch = func(p *cluster.Proposal) {
		hasFailed = true
		p.Proposer.Failed(cluster.ErrDropped)
	}
	worker.conn.Closed()
	l.until("the cancellation has failed", time.Second, func() bool { return hasFailed })

	var proposers []cluster.Proposer
	l.proposeBatch = func(p *cluster.Proposal) {
		proposers = append(proposers, p.Proposer)
		propose(p)
	}
	l.until("a sweep is proposed", 900*time.Millisecond, func() bool { return len(proposers) > 0 })
	if len(proposers) != 2 || proposers[1] != &l.machine.sweeps {
		t.Errorf("the proposers are %T and %d more, want the cancellation and a sweep", proposers[0], len(proposers)-1)
	}
	l.until("the call has ended", 100*time.Millisecond, func() bool { return l.State().Blocked() == 0 })
}
