package resp

import "github.com/laurocaetano/foxtail/resp/internal/watched"

// A short transaction allocates nothing: it copies its arguments into the memory of an earlier one.

const (
	pooledMultis   = 512     // transactions in a multiPool
	pooledMultiMax = 4 << 10 // the largest multi.memory of these
)

// multiPool keeps the memory of transactions that have their reply.
type multiPool struct {
	free    []*multi
	watches watched.Spare // empty, with the memory of an earlier list
}

// get returns an empty transaction.
func (p *multiPool) get() *multi {
	last := len(p.free) - 1
	if last < 0 {
		return &multi{}
	}
	m := p.free[last]
	p.free[last] = nil
	p.free = p.free[:last]
	return m
}

// put takes the memory of a transaction, if it is to be used again. REQUIRES: the transaction has run on the loop, has
// its reply, and has left its connection's queue.
func (p *multiPool) put(ex *exec) {
	if ex.lender != nil {
		p.putUnused(ex.lender)
	}
}

// putUnused takes the memory of a transaction to which nothing refers.
func (p *multiPool) putUnused(m *multi) {
	if len(p.free) == pooledMultis {
		return
	}
	steps, args := m.steps, m.args.Emptied()
	clear(steps)
	*m = multi{}
	m.steps, m.args = steps[:0], args
	p.free = append(p.free, m)
}
