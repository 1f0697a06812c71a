package keyspace

import "math/bits"

// compaction is the state of the arena's incremental defragmentation, which moves records out of pages that are less
// than three quarters full into other pages of their size class. It never runs while a snapshot exists, because the
// old records would have to be kept (K2) and no memory would be freed.
type compaction struct {
	running bool
	next    uint32 // number of the next page to examine
	end     uint32 // number of pages when the pass began (K7)
	usedAt  int    // arena.used at the end of the last pass, to measure the change since then
	// deleted counts the keys deleted since the last pass. During a pass, it counts the deletions that have not yet
	// been converted into extra budget for moving records.
	deleted int
}

// compactMin is the minimum number of unused arena bytes for which a compaction pass starts.
const compactMin = 1 << 20

// creditPerCallMax is the number of deletions that can pay for the moves of one call of Maintain. The limit keeps the
// call short even after millions of keys were deleted at once.
const creditPerCallMax = 128

// overdueShare defines when arena compaction is overdue: the number of deletions that compaction has not yet caught up
// with exceeds 1/overdueShare of the number of keys.
const overdueShare = 64

// Maintain does incremental housekeeping and reports whether work remains. It frees the records that only released
// snapshots needed, then compacts the arena, then inserts unsorted keys into the ordered tree. budget is the
// approximate number of records to process. The logical state does not change, so replicas may call Maintain at
// different times.
//
// With a budget of 0, Maintain compacts only if compaction has fallen far behind the deletions. A caller that replaces
// many keys between ordinary calls should call Maintain(0) after every 64 deletions, to bound the unused memory.
func (s *Space) Maintain(budget int) bool {
	if budget == 0 {
		return s.compact.deleted > s.index.n/overdueShare && s.reclaim(0)
	}
	return s.reclaim(budget) || len(s.unsorted.all) > 1 && s.sortSome(budget)
}

// reclaim frees the records that only released snapshots needed, and then compacts the arena. It reports whether more
// of this work can be done now.
func (s *Space) reclaim(budget int) bool {
	if s.limbo.n == 0 && !s.compact.running && s.arena.bytes-s.arena.used < compactMin {
		return false
	}

	for ; budget > 0; budget-- {
		h, ok := s.limbo.pop()
		if !ok {
			break
		}
		s.free(h)
	}
	if s.limbo.n > 0 {
		return true
	}

	// Compaction frees the slots that it moves records from, which snapshots and savepoints still need (K2, K10).
	if len(s.snapshots) > 0 || s.journal.isOn() {
		return false
	}
	if !s.compact.running && !s.beginCompaction() {
		return false
	}

	// A busy cache frees slots faster than a fixed budget reclaims them, so deletions pay for moves.
	// Each call spends an eighth of that credit, so that a burst of deletions does not make one call long.
	spent := min(s.compact.deleted/8, creditPerCallMax)
	budget, s.compact.deleted = budget+3*spent, s.compact.deleted-spent
	for budget > 0 {
		used, more := s.compactSlice(budget)
		budget -= used
		if !more {
			return false
		}
	}
	return true
}

// beginCompaction starts a compaction pass if one is worthwhile, and reports whether it did. At least 1/24 of the
// arena must be unused, and at least 1/64 must have changed since the last pass. The shares are low because the sparse
// pages may all belong to one size class, which is a small part of the arena.
func (s *Space) beginCompaction() bool {
	waste := s.arena.bytes - s.arena.used
	changed := max(s.arena.used, s.compact.usedAt) - min(s.arena.used, s.compact.usedAt)
	// A full cache replaces keys without changing its size, so deletions count as a change too.
	changed = max(changed, s.compact.deleted*(s.arena.used/max(s.index.n, 1)))
	if waste < compactMin || waste < s.arena.bytes/24 || changed < s.arena.bytes/64 {
		return false
	}
	s.compact = compaction{running: true, next: 1, end: uint32(len(s.arena.pages))}
	return true
}

// stopCompaction ends a pass early.
func (s *Space) stopCompaction() {
	if s.arena.evacuating != 0 {
		s.arena.relist(s.arena.evacuating)
	}
	s.compact = compaction{usedAt: s.compact.usedAt}
}

// compactSlice moves records out of one sparse page, up to the number given by budget. It returns the budget that it
// used and whether the compaction pass has more work.
func (s *Space) compactSlice(budget int) (used int, more bool) {
	c, a := &s.compact, &s.arena
	for a.evacuating == 0 {
		if c.next == c.end {
			s.stopCompaction()
			c.usedAt = a.used
			return used, false
		}

		used++
		if used > budget {
			return used, true
		}
		a.evacuate(c.next)
		c.next++
	}

	m := &a.meta[a.evacuating]
	for i := range m.used {
		limit := min(int(m.slots)-64*i, 64) // the bits beyond are slots that are not there
		if limit <= 0 {
			break
		}
		taken := m.used[i]
		if limit < 64 {
			taken &= 1<<limit - 1
		}

		for taken != 0 {
			if used >= budget {
				return used, true
			}
			bit := bits.TrailingZeros64(taken)
			taken &= taken - 1
			s.moveRecord(a.evacuating<<8 | uint32(64*i+bit))
			used++
			if a.evacuating == 0 { // the page is empty and gone
				return used, true
			}
			m = &a.meta[a.evacuating] // a new page may have moved the array
		}
	}
	panic("keyspace: a page that is being emptied has no records but is there")
}

func (s *Space) moveRecord(h handle) {
	r := s.record(h)
	key := r.Key()
	hash := s.hashOf(key)
	to := s.arena.alloc(len(r.b))
	copy(s.arena.at(to), r.b)
	s.index.move(hash, h, to)
	s.orderMove(key, h, to)
	ms := r.deadline()
	s.deadlines.change(hash, h, ms, to, ms)
	s.changeElements(hash, h, r.firstElement(), to, r.firstElement())
	if s.arena.meta[h>>8].live == 1 {
		s.arena.passBufferOn(h >> 8)
	}
	s.arena.free(h)
}

// evacuate selects a page for compaction and stops allocation from it. It does nothing unless the page is less than
// three quarters full and another page of its size class has free slots.
func (a *arena) evacuate(id uint32) {
	m := &a.meta[id]
	isPartlyUsed := a.pages[id].data != nil && m.at >= 0 && m.live != 0
	isSparse := int(m.live)*4 < int(m.slots)*3
	if !isPartlyUsed || !isSparse || len(a.classes[m.class].partial) < 2 {
		return
	}

	a.unlist(id)
	m.at = atEvacuating
	a.evacuating = id
}

// relist makes a page available for allocation again when its compaction is abandoned.
func (a *arena) relist(id uint32) {
	m := &a.meta[id]
	c := &a.classes[m.class]
	m.at = int32(len(c.partial))
	c.partial = append(c.partial, id)
	a.evacuating = 0
}
