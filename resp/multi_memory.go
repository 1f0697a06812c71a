package resp

// A short transaction allocates nothing, because it reuses the buffers of an earlier transaction.

const (
	pooledMultis = 512 // pooledMultis is the maximum number of transactions in a multiPool.
	// pooledMultiMax is the size, in bytes, of the largest transaction whose buffers are reused.
	pooledMultiMax = 4 << 10
)

// multiPool is a free list of finished transactions, whose buffers new transactions reuse.
type multiPool struct {
	free    []*multi
	watches spareWatches // watches keeps the storage of an earlier list of watched keys for reuse.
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

// put returns a finished transaction's buffers to the pool, if they may be reused.
//
// REQUIRES: the transaction has run on the event loop, has its reply, and has left its connection's queue.
func (p *multiPool) put(ex *exec) {
	if ex.lender != nil {
		p.putUnused(ex.lender)
	}
}

// putUnused resets m and adds it to the pool, unless the pool is full. Nothing else may still refer to m.
func (p *multiPool) putUnused(m *multi) {
	if len(p.free) == pooledMultis {
		return
	}
	steps := m.steps
	args := m.args.Emptied()
	clear(steps)
	*m = multi{}
	m.steps = steps[:0]
	m.args = args
	p.free = append(p.free, m)
}
