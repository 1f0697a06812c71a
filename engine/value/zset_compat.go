package value

import "sort"

// Released versions have these functions. Each has a faster or interruptible successor, which the commands use.

// CountWhile returns the number of members for which f is true. REQUIRES: these are the first ones.
func (s *Zset) CountWhile(f func(ZsetEntry) bool) int {
	return sort.Search(s.Len(), func(rank int) bool { return !f(s.entryAt(rank)) })
}

func (s *Zset) entryAt(rank int) (e ZsetEntry) {
	s.Walk(rank, 1, false, true, func(member Element, score float64) { e = ZsetEntry{member, score} })
	return e
}

// Random calls f for a random member. REQUIRES: s is not empty.
func (s *Zset) Random(r Rand, f func(ZsetEntry)) { f(s.entryAt(int(r.Uint64N(uint64(s.Len()))))) }

// RandomSome is Sample with the member and the score in one value.
func (s *Zset) RandomSome(r Rand, n int, f func(ZsetEntry)) {
	s.Sample(r, n, func(member Element, score float64) { f(ZsetEntry{member, score}) })
}

// Rank returns the rank of a member. REQUIRES: s has the member.
func (s *Zset) Rank(member []byte, _ float64) int { return s.RankAt(s.Find(member), member) }

// ZsetFrom is BuildZset without a count of its steps.
func (w *Workspace) ZsetFrom(members []Scored, oneByOne bool) Zset {
	return w.BuildZset(members, oneByOne, uncounted)
}

// SortScored is SortMembers without a count of its steps.
func SortScored(members []Scored) { SortMembers(members, uncounted) }
