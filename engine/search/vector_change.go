package search

import "github.com/laurocaetano/foxtail/engine/search/internal/sparse"

// ownerTable has the owner of each slot of a vectorIndex. Slots keep their numbers, so they may be sparse.
type ownerTable struct{ bySlot sparse.Array[owner] }

func (t *ownerTable) get(slot uint32) owner {
	if o := t.bySlot.Get(slot); o != nil {
		return *o
	}
	return owner{}
}

func (t *ownerTable) set(now epoch, slot uint32, o owner) {
	if o != (owner{}) {
		*t.bySlot.Edit(now, slot) = o
	} else if t.bySlot.Get(slot) != nil {
		t.bySlot.Delete(now, slot)
	}
}

// extend appends to the vectors of a document.
func (x *vectorIndex) extend(now epoch, doc uint32, numbers []float64) {
	if len(numbers) == 0 || x.outsized.has(doc) {
		return
	}
	if x.docs = x.docs.put(now, doc, true); !x.add(now, doc, numbers) {
		x.clear(now, doc)
		x.outsized = x.outsized.with(now, doc)
	}
}

// move gives the vectors of a document to one that has none.
func (x *vectorIndex) move(now epoch, from, to uint32) {
	for at := x.firsts.get(from); at != 0; x.work.Spend(1) {
		next := x.owners.get(at - 1).next
		x.owners.set(now, at-1, owner{to, next})
		at = next
	}
	x.firsts.move(now, from, to)
	x.docs, x.outsized = x.docs.move(now, from, to), x.outsized.move(now, from, to)
}

// ownerBytes is what a slot takes in ownerTable and among the free numbers, at worst.
const ownerBytes = 48

// memory returns what the field counts for in Index.Bytes, in an index with so many keys.
func (x *vectorIndex) memory(keys int64) int64 {
	docs := int64(x.docs.len())
	return int64(x.store.Bytes()+4*x.store.Options().Dim+x.store.Len()*ownerBytes) +
		column(keys, docs, smallPageBytes) + x.docs.memory(keys) + x.outsized.memory(keys)
}

// growth returns an upper estimate of what so many vectors add to memory.
func (x *vectorIndex) growth(vectors int64) int64 {
	return vectors*int64(x.store.VectorBytes()+ownerBytes) + smallPageBytes + 2*(setBytes+2*chunkBytes)
}
