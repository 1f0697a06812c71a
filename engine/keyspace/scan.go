package keyspace

// Scan calls f for about count keys from cursor on and returns the next cursor, 0 at the end. Start with 0. The cursor
// is a position in hash order below 2^33: a key that is there during the whole scan is seen exactly once, whatever else
// changes between the calls (K4). f must not change s.
func (s *Space) Scan(cursor uint64, count int, f func(Record)) uint64 {
	var group [2 * PrefetchMax]handle
	n := 0
	next := s.ScanRefs(cursor, count, func(r Ref) {
		group[n] = handle(r)
		n++
		if n == len(group) {
			s.visit(group[:], f)
			n = 0
		}
	})
	s.visit(group[:n], f)
	return next
}

// visit calls f for the record of each handle. It prefetches all records first, so that their cache misses overlap.
func (s *Space) visit(handles []handle, f func(Record)) {
	s.loadKeys(handles)
	for _, h := range handles {
		f(s.record(h))
	}
}

// Ref is a compact reference to a record: the key's hash and the record's handle. It is valid until the Space changes.
type Ref uint64

// Hash returns the hash of the key. Equal keys have equal hashes on all nodes, as their seeds are the same.
func (r Ref) Hash() uint32 { return uint32(r >> 32) }

// At returns the record that r refers to.
func (s *Space) At(r Ref) Record { return s.record(handle(r)) }

// ScanRefs iterates in hash order like Scan and returns the next cursor, but passes references to f and so avoids
// reading the records.
func (s *Space) ScanRefs(cursor uint64, count int, f func(Ref)) uint64 {
	if cursor >= 1<<32 {
		return 0
	}

	x := &s.index
	hash, seen, visited := uint32(cursor), 0, 0
	count = max(count, 1)
	// A slot holds hash<<32 | handle. last is the hash of the last key seen, and starts as a value that no hash has.
	last := uint64(1) << 32
	for {
		g := x.segment(hash)
		for i := g.lower(hash); i < len(g.slots); i++ {
			e := g.slots[i]
			if e == 0 {
				continue
			}
			// The cursor is a hash, so a call must not stop between keys of equal hash (K4).
			if seen >= count && e>>32 != last {
				return e >> 32
			}
			f(Ref(e))
			seen++
			last = e >> 32
		}

		first, span := x.reach(hash, g)
		if first+span == len(x.dir) {
			return 0
		}
		hash = uint32(first+span) << (32 - x.bits)

		// A table that was bigger once may be nearly empty: a call looks at a limited part of it.
		visited += len(g.slots)
		if seen >= count || visited > 16*count+1<<14 {
			return uint64(hash)
		}
	}
}

// RandomKey returns a key chosen by the random number r, or false if the space is empty. The choice is uniform unless
// the hash table is very sparse. It depends on the memory layout of this process (K5), so it may serve reads but never
// a replicated decision.
func (s *Space) RandomKey(r uint64) (Record, bool) {
	x := &s.index
	if x.n == 0 {
		return Record{}, false
	}

	// This is rejection sampling. Each try scrambles r, whose high half picks a segment and whose low half picks a
	// slot. The slot is drawn from the length of the biggest segment, so that all slots are equally likely.
	for range 128 {
		r = mix(r^0x9e3779b97f4a7c15, 0xd1b54a32d192ed03) + 0x2545f4914f6cdd1d
		d := int(r >> 32 & uint64(len(x.dir)-1))
		g := x.dir[d]
		if d&(1<<(x.bits-g.depth)-1) != 0 {
			continue // a segment counts once, not once for each entry that leads to it
		}
		if at := int(uint64(uint32(r)) * uint64(x.biggest) >> 32); at < len(g.slots) && g.slots[at] != 0 {
			return s.record(handle(g.slots[at])), true
		}
	}

	// The table is nearly empty. Take the first key at or after a random position, wrapping around at the end.
	rec, found := Record{}, false
	s.Scan(r>>32, 1, func(at Record) { rec, found = at, true })
	for cursor := uint64(0); !found; {
		cursor = s.Scan(cursor, 1, func(at Record) { rec, found = at, true })
	}
	return rec, true
}
