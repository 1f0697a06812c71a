package keyspace

// Memory breaks down the bytes that a Space occupies in this process by data structure.
type Memory struct {
	Arena     int // pages, free slots included
	Free      int // share of Arena that is free slots
	Index     int
	Order     int
	Deadlines int
	Side      int // keys and values that are too large for the arena
	Objects   int // estimated size of all objects, including objects that only snapshots hold
	Deletions int
	Limbo     int // number of dead records that snapshots or savepoints hold, or that wait to be freed
}

// Total returns the sum of the parts. Free and Limbo are shares of others and not added again.
func (m Memory) Total() int {
	return m.Arena + m.Index + m.Order + m.Deadlines + m.Side + m.Objects + m.Deletions
}

// Memory returns what the space occupies in this process. Nothing replicated may depend on it (K5): see DataBytes.
func (s *Space) Memory() Memory {
	s.recountDirty()
	const treeItem, pageCost, pageMetaCost = 40, 32, 80
	// The sizes of the trees are estimates: the factor 3/2 allows for unused room in their nodes. A deadline's item
	// takes 16 bytes, and the pointer to a side entry takes 8.
	m := Memory{
		Arena:     s.arena.bytes + len(s.arena.pages)*(pageCost+pageMetaCost),
		Free:      s.arena.bytes - s.arena.used,
		Index:     s.index.bytes(),
		Order:     s.order.bytes + s.order.freeLeavesBytes + s.order.leaves*treeItem*3/2 + s.unsorted.memory(),
		Deadlines: (s.deadlines.n + s.elements.n) * 16 * 3 / 2,
		Side:      s.sides.bytes + 8*len(s.sides.entries),
		Objects:   s.sides.objects,
		Deletions: s.deleted.bytes(),
		Limbo:     s.limbo.n,
	}
	for _, sn := range s.snapshots {
		m.Limbo += sn.limbo.n
	}
	for i := range s.journal.layers {
		m.Limbo += len(s.journal.layers[i].replaced)
	}
	return m
}

// MemoryUsage returns Memory().Total().
func (s *Space) MemoryUsage() int { return s.Memory().Total() }

// DataBytes returns the sum of Record.Size over all keys: computed from lengths alone, so equal on all replicas (K5).
func (s *Space) DataBytes() int {
	if len(s.dirty) > 0 {
		s.recountDirty()
	}
	return s.data
}
