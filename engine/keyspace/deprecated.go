package keyspace

// Version 0.1 has these names, and programs that use them keep compiling.

// AheadMax is the largest number of keys that are prefetched together.
//
// Deprecated: Use [PrefetchMax].
const AheadMax = PrefetchMax

// Seed returns the argument of New.
//
// Deprecated: Use the seed that was passed to [New].
func (s *Space) Seed() [4]uint64 { return s.seed }

// Seed returns the seed of the snapshot's space.
//
// Deprecated: Use the seed that was passed to [New].
func (sn *Snapshot) Seed() [4]uint64 { return sn.seed }

// Due calls f for at most max keys whose deadline is not after nowMs, earliest first (K8), until f returns false. f
// must not change s.
//
// Deprecated: Use [Space.EachDueKey].
func (s *Space) Due(nowMs int64, max int, f func(Record) bool) {
	s.ascend(&s.deadlines, 0, func(d deadlineItem) bool {
		max--
		return max >= 0 && d.ms <= nowMs && f(s.At(d.ref))
	})
}
