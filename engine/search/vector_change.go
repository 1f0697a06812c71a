package search

import "github.com/laurocaetano/foxtail/engine/search/internal/sparse"

// ownerTable maps each vector slot of a vectorIndex to the document that owns it. The slot numbers in use may have
// gaps.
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
	x.docs = x.docs.put(now, doc, true)
	if !x.add(now, doc, numbers) {
		x.clear(now, doc)
		x.outsized = x.outsized.with(now, doc)
	}
}

// move transfers the vectors of a document to another document number, which must have no vectors.
func (x *vectorIndex) move(now epoch, from, to uint32) {
	for at := x.firsts.get(from); at != 0; x.work.Spend(1) {
		next := x.owners.get(at - 1).next
		x.owners.set(now, at-1, owner{to, next})
		at = next
	}
	x.firsts.move(now, from, to)
	x.docs, x.outsized = x.docs.move(now, from, to), x.outsized.move(now, from, to)
}

// ownerBytes is the worst-case memory of one vector slot in ownerTable and in the set of free slots.
const ownerBytes = 48

// memory returns the vector field's share of Index.Bytes. keys is the number of keys in the index.
func (x *vectorIndex) memory(keys int64) int64 {
	docs := int64(x.docs.len())
	return int64(x.store.Bytes()+4*x.store.Options().Dim+x.store.Len()*ownerBytes) +
		column(keys, docs, smallPageBytes) + x.docs.memory(keys) + x.outsized.memory(keys)
}

// growth returns an upper estimate of the bytes needed to add the given number of vectors.
func (x *vectorIndex) growth(vectors int64) int64 {
	return vectors*int64(x.store.VectorBytes()+ownerBytes) + smallPageBytes + 2*(setBytes+2*chunkBytes)
}
