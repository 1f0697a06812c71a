package value

import "strconv"

// ZsetView gives the members of a sorted set as slices, for loops without a call per member. It is valid until the
// sorted set changes.
type ZsetView struct{ root *scoreNode }

// View returns a view of all members. It decodes a packed sorted set.
func (s *Zset) View() ZsetView {
	if s.z != nil {
		return ZsetView{s.z.order.root}
	}
	return ZsetView{&scoreNode{count: s.Len(), items: s.Range(0, s.Len(), uncounted)}}
}

// From returns a slice of consecutive members that starts at the given rank, but may end before the set does. It
// returns nil if the rank is past the end. The slice must not be modified.
func (v ZsetView) From(rank int) []Scored {
	if rank >= v.root.count {
		return nil
	}
	items, i := v.root.leafAt(rank)
	return items[i:]
}

// CountBelow returns the number of members with a lower score.
func (v ZsetView) CountBelow(score float64) int { return v.root.countBelow(score, false) }

// IsPacked reports whether the sorted set is stored as bytes. If so, the strings from View and Range are parts of one
// allocation, which each of them keeps alive.
func (s *Zset) IsPacked() bool { return s.z == nil }

// Range returns a new slice with n members, starting at the given rank. It reports its work, counted in members, to
// the callback did.
func (s *Zset) Range(rank, n int, did func(steps int)) []Scored {
	if n == 0 {
		return nil
	}

	members := make([]Scored, 0, n)
	if s.z != nil {
		for len(members) < n {
			run := s.View().From(rank + len(members))
			members = append(members, run[:min(len(run), n-len(members))]...)
			did(len(run))
		}
		return members
	}

	p := s.pack[packSeek(s.pack, 2*rank):]
	if rank+n < s.Len() {
		p = p[:skipPairs(p, 0, n)]
	}

	// The names are substrings of one copy of the listpack, which saves an allocation for each name. The text of an
	// element follows a header of 1, 2 or 5 bytes.
	text := string(p)
	for pos := 0; pos < len(p); {
		var m Scored
		e, next := elementAt(p, pos)
		switch c := p[pos]; {
		case e.IsInt:
			m.Member = strconv.FormatInt(e.Num, 10)
		case c < 0xC0:
			m.Member = text[pos+1:][:len(e.Str)]
		case c < 0xF0:
			m.Member = text[pos+2:][:len(e.Str)]
		default:
			m.Member = text[pos+5:][:len(e.Str)]
		}
		m.Score, pos = scoreAt(p, next)
		members = append(members, m)
	}
	did(n)
	return members
}

// Bytes returns the member's name without a copy. The bytes must not be changed.
func (a Scored) Bytes() []byte { return stringBytes(a.Member) }
