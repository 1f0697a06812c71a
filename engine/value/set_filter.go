package value

import "github.com/laurocaetano/foxtail/engine/internal/intset"

// EachIn calls f for each member of the intersection of s and the other sets if the flag in is true, or of their
// difference if it is false. Members come in the order of Each. EachIn stops and returns false when f returns false.
// The callback did receives the steps of work done.
func (s *Set) EachIn(others []Set, in bool, did func(steps int), f func(Element) bool) bool {
	if s.Len() == 0 {
		return true
	}

	work := stepBatch{did: did}
	// The fast paths read the storage directly. They need sets that are alike: in the same encoding, without expired
	// members and, for hash tables, with segments and the same seed.
	alike := !s.hidesSome() && (s.kind != setTable || !s.table.isFlat())
	more := true
	for i := 0; i < len(others) && alike; i++ {
		o := &others[i]
		alike = o.kind == s.kind && !o.hidesSome()
		if alike && s.kind == setTable {
			alike = o.table.seed == s.table.seed && !o.table.isFlat()
		}
	}
	work.add(len(others) / 16)

	switch {
	case alike && s.kind == setInts:
		more = filterInts(s.blob, others, in, &work, f)
	case alike && s.kind == setTable:
		more = filterTable(s.table, others, in, &work, f)
	default:
		var buf []byte
		s.Each(func(m Element) bool {
			steps := 1 + len(m.Str)/stepBytes
			work.add(steps)
			for i := range others {
				work.add(steps)
				if others[i].Has(m, &buf) != in {
					return true
				}
			}
			more = f(m)
			return more
		})
	}

	did(work.steps)
	return more
}

// stepBatch accumulates steps of metered work and reports them in batches, to save calls of the callback.
type stepBatch struct {
	did   func(int)
	steps int
}

func (b *stepBatch) add(steps int) {
	b.steps += steps
	if b.steps >= 64 {
		b.did(b.steps)
		b.steps = 0
	}
}

// filterInts computes the intersection or difference for EachIn when all sets are intsets. Intsets are sorted, so each
// lookup resumes where the previous lookup ended.
func filterInts(p []byte, others []Set, in bool, work *stepBatch, f func(Element) bool) bool {
members:
	for i := range intset.Len(p) {
		v := intset.At(p, i)
		work.add(1)
		for j := range others {
			o, found := &others[j], false
			o.near, found = intset.FindNear(o.blob, v, o.near)
			work.add(1)
			if found != in {
				continue members
			}
		}
		if !f(Element{Num: v, IsInt: true}) {
			return false
		}
	}
	return true
}

// filterTable computes the intersection or difference for EachIn when all sets are hash tables with the same seed. It
// reuses the stored hashes instead of hashing members again.
func filterTable(t *fieldTable, others []Set, in bool, work *stepBatch, f func(Element) bool) bool {
	// Neighbouring directory slots may share a segment. The step skips these slots, so each segment is visited once.
	for at := 0; at < len(t.dir); at += 1 << (t.depth - t.dir[at].depth) {
		s := t.dir[at]
	members:
		for _, x := range s.index {
			// An index item is hash<<32 | offset of the entry.
			member, _ := s.entry(uint32(x))
			hash := uint32(x >> 32)
			steps := 1 + len(member)/stepBytes
			work.add(steps)
			for j := range others {
				o := others[j].table
				_, _, found := o.dir[o.place(hash)].find(hash, member)
				work.add(steps)
				if found != in {
					continue members
				}
			}
			if !f(Element{Str: member}) {
				return false
			}
		}
	}
	return true
}
