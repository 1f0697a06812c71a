package resp

import (
	"github.com/laurocaetano/foxtail/resp/wire"
)

// A short transaction allocates nothing: it copies its arguments into the memory of an earlier one.

const (
	pooledMultis   = 512     // transactions in a multiPool
	pooledMultiMax = 4 << 10 // the largest multi.memory of these
	slabBytesMax   = 4 << 10 // of one block of an argSlab
	slabSlotsMax   = 128
)

// multiPool keeps the memory of transactions that have their reply.
type multiPool struct {
	free    []*multi
	watches watchList // empty, with the memory of an earlier list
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
	steps, args := m.steps, m.args
	clear(steps)
	clear(args.slots)
	*m = multi{}
	m.steps, m.args.slots, m.args.bytes = steps[:0], args.slots[:0], args.bytes[:0]
	p.free = append(p.free, m)
}

// lendWatches gives an empty list the memory that putWatches has kept, if any.
func (p *multiPool) lendWatches(w *watchList) {
	if w.list == nil {
		w.list, w.room, p.watches = p.watches.list, p.watches.room, watchList{}
	}
}

// putWatches takes the memory of a short list to which nothing refers.
func (p *multiPool) putWatches(w *watchList) {
	if n := len(w.list); n > 0 && n < watchesScanned && cap(w.room) <= watchRoomMax {
		clear(w.list)
		p.watches = watchList{list: w.list[:0], room: w.room[:0]}
	}
}

// argSlab copies the arguments of many commands into few blocks. It refers only to the last ones.
type argSlab struct {
	slots [][]byte
	bytes []byte
}

// keep is wire.Input.Keep.
func (s *argSlab) keep(in *wire.Input, args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	if size > slabBytesMax/4 || len(args) > slabSlotsMax/4 {
		return in.Keep(args)
	}
	if size > cap(s.bytes)-len(s.bytes) || s.bytes == nil {
		s.bytes = make([]byte, 0, min(2*(cap(s.bytes)+size), slabBytesMax))
	}
	if len(args) > cap(s.slots)-len(s.slots) {
		s.slots = make([][]byte, 0, min(2*(cap(s.slots)+len(args)), slabSlotsMax))
	}
	bytes, slots := s.bytes, s.slots
	for _, a := range args {
		bytes = append(bytes, a...)
		slots = append(slots, bytes[len(bytes)-len(a):len(bytes):len(bytes)])
	}
	kept := slots[len(s.slots):len(slots):len(slots)]
	s.bytes, s.slots = bytes, slots
	return kept
}
