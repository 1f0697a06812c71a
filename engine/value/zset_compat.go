package value

import "sort"

// Released versions have these functions. Each has a faster or interruptible successor, which the commands use.

// CountWhile returns the number of members for which f is true. REQUIRES: f is true for a prefix of the sorted members
// and false for the rest.
func (s *Zset) CountWhile(f func(ZsetEntry) bool) int {
	return sort.Search(s.Len(), func(rank int) bool { return !f(s.entryAt(rank)) })
}

func (s *Zset) entryAt(rank int) (e ZsetEntry) {
	s.Walk(rank, 1, false, true, func(member Element, score float64) { e = ZsetEntry{member, score} })
	return e
}

// Random calls f for a random member. REQUIRES: s is not empty.
func (s *Zset) Random(r Rand, f func(ZsetEntry)) { f(s.entryAt(int(r.Uint64N(uint64(s.Len()))))) }

// RandomSome calls f for n distinct random members with their scores. REQUIRES: n <= s.Len().
func (s *Zset) RandomSome(r Rand, n int, f func(ZsetEntry)) {
	s.Sample(r, n, func(member Element, score float64) { f(ZsetEntry{member, score}) })
}

// Rank returns the rank of a member. REQUIRES: s has the member.
func (s *Zset) Rank(member []byte, _ float64) int { return s.RankAt(s.Find(member), member) }

// ZsetFrom builds a sorted set from distinct members, as BuildZset does, without metering the work.
func (w *Workspace) ZsetFrom(members []Scored, oneByOne bool) Zset {
	return w.BuildZset(members, oneByOne, uncounted)
}

// SortScored sorts members by score and then by name, without metering the work.
func SortScored(members []Scored) { SortMembers(members, uncounted) }
