package keyspace

// Drain calls f for every key, and releases the memory of the visited keys as it proceeds, so that moving the keys to
// another Space needs little additional memory. The order differs between replicas (K5). The values and objects are
// never changed afterwards, so f may keep them. f must not use s, and the caller must then discard s.
//
// While a snapshot or a savepoint exists, Drain releases nothing (K2, K10).
func (s *Space) Drain(f func(Record)) {
	if s.frozen || len(s.snapshots) > 0 || s.journal.isOn() {
		s.Range(nil, nil, false, func(r Record) bool {
			f(r)
			return true
		})
		return
	}

	// Free the dead records that were kept for snapshots. Every used slot then holds a live record, so the index and
	// the trees can be dropped.
	for h, ok := s.limbo.pop(); ok; h, ok = s.limbo.pop() {
		s.free(h)
	}
	*s = Space{seed: s.seed, arena: s.arena, sides: s.sides}

	// Go page by page, so that each page is released at once. In key order, a page could stay in use until the end.
	for id := range s.arena.pages {
		s.drainPage(uint32(id), f)
	}
	*s = *New(s.seed)
}

func (s *Space) drainPage(id uint32, f func(Record)) {
	m := &s.arena.meta[id]
	for slot := range uint32(m.slots) {
		isUsed := m.used[slot>>6]>>(slot&63)&1 != 0
		if !isUsed {
			continue
		}

		r := s.record(id<<8 | slot)
		f(r)
		if r.x != nil {
			s.sides.entries[r.sideID()] = nil
		}
	}
	s.arena.pages[id] = page{}
}
