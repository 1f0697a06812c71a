package search

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// vectorIndex holds the vectors of one field, quantized to one byte per component. They serve only to select
// candidates; exact distances are computed from the documents.
type vectorIndex struct {
	dim  int
	docs *docSet // the documents that have a vector
	// outsized holds the documents whose vectors have too many dimensions or too large components for the store. They
	// are always candidates.
	outsized *docSet

	store   *vectors.Store
	slots   numbering
	firsts  array[uint32] // by document: its first slot plus 1
	owners  ownerTable
	scratch []float32
	work    *pace.Meter
}

type owner struct {
	doc  uint32
	next uint32 // the next slot of the document plus 1
}

var metrics = map[string]vectors.Metric{"L2": vectors.L2, "IP": vectors.IP, "COSINE": vectors.Cosine}

func newVectorIndex(v *Vector) *vectorIndex {
	options := vectors.StoreOptions{Dim: int(min(v.Dim, vectors.MaxDim)), Metric: metrics[v.Metric]}
	return &vectorIndex{dim: int(v.Dim), store: vectors.NewStore(options)}
}

// set replaces the vectors of a document. With no numbers, it removes the document.
func (x *vectorIndex) set(now epoch, doc uint32, numbers []float64) {
	x.clear(now, doc)
	isOutsized := len(numbers) > 0 && !x.add(now, doc, numbers)
	if isOutsized {
		x.clear(now, doc)
	}
	x.docs, x.outsized = x.docs.put(now, doc, len(numbers) > 0), x.outsized.put(now, doc, isOutsized)
	if x.store.Len() == 0 && x.store.Slots() > 0 {
		x.store = vectors.NewStore(x.store.Options()) // searches take time for cleared slots
	}
	x.compact(now)
}

// compact moves vectors from the highest slots into free ones while more than a fifth of all slots is free. The signs
// and owners of neighbouring slots share memory, which a free slot would not return. No result depends on slots.
func (x *vectorIndex) compact(now epoch) {
	used := uint32(x.store.Len())
	for limit := used + used/4 + 64; x.slots.end > limit; {
		x.slots.trim()
		if x.slots.end > limit {
			x.moveBelow(now, x.owners.get(x.slots.end-1).doc, used)
		}
	}
}

// moveBelow moves each vector of doc whose slot number is at least end to the lowest free slot. It preserves the order
// of the document's vectors.
func (x *vectorIndex) moveBelow(now epoch, doc, end uint32) {
	// A document's slots form a linked list. Each link is a slot number plus 1, and 0 ends the list.
	for previous, at := uint32(0), x.firsts.get(doc); at != 0; previous, at = at, x.owners.get(at-1).next {
		from := at - 1
		x.work.Spend(1)
		if from < end {
			continue
		}

		x.work.Spend(4 + x.dim/32)
		to := x.slots.take()
		x.store.Move(from, to)
		x.owners.set(now, to, x.owners.get(from))
		x.owners.set(now, from, owner{})
		x.slots.release(from)

		at = to + 1
		if previous == 0 {
			x.firsts.set(now, doc, at)
		} else {
			x.owners.set(now, previous-1, owner{doc, at})
		}
	}
}

// add stores the concatenated vectors in numbers for doc. It stops and returns false at the first vector that the
// store cannot hold.
func (x *vectorIndex) add(now epoch, doc uint32, numbers []float64) bool {
	if x.scratch == nil {
		x.scratch = make([]float32, x.store.Options().Dim)
	}
	for vector := range slices.Chunk(numbers, x.dim) {
		if !toFloats(x.scratch, vector) {
			return false
		}
		x.work.Spend(2 + x.dim/32)
		slot := x.slots.take()
		// The slot is prepended to the document's linked list, whose links are slot numbers plus 1.
		x.owners.set(now, slot, owner{doc, x.firsts.get(doc)})
		x.firsts.set(now, doc, slot+1)
		if x.store.Set(slot, x.scratch) != nil {
			return false
		}
	}
	return true
}

func (x *vectorIndex) clear(now epoch, doc uint32) {
	for at := x.firsts.get(doc); at != 0; {
		slot := at - 1
		at = x.owners.get(slot).next
		x.work.Spend(2)
		x.store.Clear(slot)
		x.owners.set(now, slot, owner{})
		x.slots.release(slot)
	}
	x.firsts.set(now, doc, 0)
}

func (x *vectorIndex) freeze() *vectorIndex {
	frozen := *x
	frozen.store = x.store.Clone()
	frozen.scratch = nil
	frozen.work = nil
	return &frozen
}

// slotsOf returns the slots of some documents.
func (x *vectorIndex) slotsOf(docs selection) *vectors.Bitmap {
	slots := vectors.NewBitmap(x.store.Slots())
	hasSeveral := x.store.Len() > x.docs.len()-x.outsized.len()
	for page, mask := range docs.pages {
		firsts := x.firsts.page(page)
		for i := range ones(mask[:], 0) {
			if int(i) >= len(firsts) {
				break
			}
			// Links are slot numbers plus 1. If no document has several vectors, the next link need not be read.
			for at := firsts[i]; at != 0; at = x.owners.get(at - 1).next {
				slots.Set(at - 1)
				if !hasSeveral {
					break
				}
			}
		}
	}
	return slots
}

// bytes returns the memory of the vector field as Stats reports it. keys is the number of keys in the index.
func (x *vectorIndex) bytes(keys int64) int64 {
	const bytesPerOwner, bytesPerFirst = 8, 4
	stored, docs := int64(x.store.Len()), int64(x.docs.len())
	return stored*int64(x.store.VectorBytes()+bytesPerOwner) + min(keys, docs*pageSize)*bytesPerFirst
}

// appendStored appends an encoding of a document's stored vectors to dst, for Index.Digest.
func (x *vectorIndex) appendStored(dst []byte, doc uint32) []byte {
	dst = append(dst, byte(bit(x.outsized.has(doc))))
	for at := x.firsts.get(doc); at != 0; at = x.owners.get(at - 1).next {
		dst = append(x.store.AppendEncoded(dst, at-1), byte(bit(x.owners.get(at-1).doc == doc)))
	}
	return dst
}
