package cursors

import "math/rand/v2"

const (
	// NodeStep is the modulus of an ID that names its node.
	NodeStep = 1000
	// idMax bounds the IDs that are passed on to other nodes.
	idMax = 1 << 53
	// serialsPerRange keeps the IDs of both ranges below 2^31, because Redis OM for .NET stores an ID in 32 bits.
	serialsPerRange = 1 << 20
)

// serials issues the digits of IDs before those of the node. They are too few for random numbers to be unique.
//
// A serial is therefore a millisecond that has passed since the start of the process, so a restarted node cannot issue
// the serials of its predecessor until the range wraps around, long after their cursors would have expired. A node that
// needs more than one serial per millisecond takes the excess from a second range, in a random order that repeats only
// when that range is used up.
type serials struct {
	lastMs        int64
	spare, stride uint64 // are chosen at their first use
	random        *rand.Rand
}

// next returns a serial, which is never 0.
func (s *serials) next(nowMs int64) uint64 {
	if s.lastMs < nowMs {
		// Milliseconds that are older than idleMax are skipped, so that the serials in use span less than the range.
		s.lastMs = max(s.lastMs+1, nowMs-idleMax.Milliseconds())
		return 1 + uint64(s.lastMs)%serialsPerRange
	}
	if s.stride == 0 {
		s.spare = s.random.Uint64()
		s.stride = s.random.Uint64() | 1
	}
	s.spare += s.stride
	return 1 + serialsPerRange + s.spare%serialsPerRange
}
