package words

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// maxHeld limits the word positions decoded for one document, so that a long document and a query with many terms
// cannot exhaust memory.
const maxHeld = maxKeptBytes / 4

// hold counts positions that were read, and reports whether the query continues.
func (s *Search) hold(positions int) bool {
	s.held += positions
	if s.held > maxHeld {
		s.held = maxHeld + 1
		s.fail(errTooLarge)
	}
	return s.err == nil
}

// decode appends the word positions that are delta-encoded in u to list.
func (s *Search) decode(list []uint32, u use) []uint32 {
	position := uint32(0)
	for _, data := range [...][]byte{u.positions, u.later} {
		for len(data) > 0 && s.err == nil {
			before := len(list)
			for len(data) > 0 && len(list)-before < 4096 {
				step, n := binary.Uvarint(data)
				position += uint32(step)
				list, data = append(list, position), data[n:]
			}
			s.spend((len(list) - before) / 2)
			s.hold(len(list) - before)
		}
	}
	return list
}

// appendPositions appends the positions of the words that make the current document match st. The document must match
// st.
func (s *Search) appendPositions(list []uint32, st *step) []uint32 {
	if st.isWords {
		for _, h := range s.hits(st) {
			list = s.decode(list, h.use)
		}
		return list
	}
	if kind := st.node.Kind; s.spend(1) && kind != query.Not && kind != query.Tag {
		for _, c := range s.candidates(st) {
			if kind == query.And || c.isWords || s.has(c) {
				list = s.appendPositions(list, c)
			}
		}
	}
	return list
}

// positionsOf returns one sorted list of word positions for each child of st that matches words in the current
// document. The caller may modify the outer slice.
func (s *Search) positionsOf(st *step) [][]uint32 {
	state := s.state(st)
	if state.positions == nil {
		state.positions = make([][]uint32, len(st.children))
	}
	clear(state.cursors)
	state.cursors = state.cursors[:0]

	before := s.held
	for i, c := range s.candidates(st) {
		if st.node.Kind != query.And && !s.has(c) {
			continue
		}

		list := s.appendPositions(state.positions[i][:0], c)
		if s.err != nil {
			return nil
		}

		state.positions[i] = list
		if len(list) > 0 {
			pace.Sort(list, func(comparisons int) bool { return s.spend(comparisons / 4) })
			state.cursors = append(state.cursors, list)
		}
		if len(list) > maxRun {
			state.positions[i] = nil
		}
	}

	lists := state.cursors
	if s.held-before > maxRun { // long lists must not outlive their document
		state.cursors = nil
	}
	return lists
}

// isNear reports whether the current document satisfies the slop and order constraints of the And step st. The
// document must match all children. Children without words are ignored.
func (s *Search) isNear(st *step) bool {
	lists := s.positionsOf(st)
	switch {
	case len(lists) < 2:
		return true
	case st.node.Adjacent:
		return s.isNearInOrder(lists, 0, 1)
	case st.inOrder:
		return s.isNearInOrder(lists, int64(st.slop), 0)
	}
	return s.isNearInAnyOrder(lists, int64(st.slop))
}

// isNearInOrder reports whether one position can be chosen from each list, in order, with at most slop words in
// between. least is the minimum distance between consecutive positions. If it is 0, one word can satisfy two
// consecutive lists, as in Redis.
func (s *Search) isNearInOrder(lists [][]uint32, slop int64, least uint32) bool {
	for _, last := range lists[0] {
		between := int64(0)
		for i := 1; i < len(lists) && between <= slop; i++ {
			for int64(lists[i][0]-least) < int64(last) {
				if lists[i] = lists[i][1:]; len(lists[i]) == 0 || len(lists[i])%4096 == 0 && !s.spend(1024) {
					return false
				}
			}
			between += int64(lists[i][0]-last) - 1
			last = lists[i][0]
		}
		if between <= slop {
			return true
		}
		if !s.spend(1 + len(lists)/8) {
			break
		}
	}
	return false
}

// isNearInAnyOrder reports whether some window contains a position from each list and at most slop other words. A
// single position cannot satisfy all lists.
func (s *Search) isNearInAnyOrder(lists [][]uint32, slop int64) bool {
	for s.spend(1 + len(lists)/8) {
		// The window spans the first position of each list. Only advancing the lowest position can narrow the window.
		lowest, high := 0, uint32(0)
		for i, list := range lists {
			high = max(high, list[0])
			if list[0] < lists[lowest][0] {
				lowest = i
			}
		}
		if width := int64(high - lists[lowest][0]); width > 0 && width-int64(len(lists)-1) <= slop {
			return true
		}
		if lists[lowest] = lists[lowest][1:]; len(lists[lowest]) == 0 {
			break
		}
	}
	return false
}

// leastDistance returns the smallest distance between positions in the sorted lists a and b. It stops early at a
// distance of 1 or less.
func (s *Search) leastDistance(a, b []uint32) uint32 {
	least := ^uint32(0)
	for len(a) > 0 && len(b) > 0 && least > 1 {
		if (len(a)+len(b))%4096 == 0 && !s.spend(1024) {
			break
		}

		if a[0] < b[0] {
			least, a = min(least, b[0]-a[0]), a[1:]
		} else {
			least, b = min(least, a[0]-b[0]), b[1:]
		}
	}
	return least
}
