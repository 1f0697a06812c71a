package stats

import "runtime/metrics"

// Memory is the memory of this process in bytes, as of the last Read.
type Memory struct {
	Heap     uint64 // objects of the Go heap, with garbage
	Held     uint64 // taken from the system and not returned
	Resident uint64 // the resident set size; equal to Held if the system does not report it
	Peak     uint64 // the largest Heap that was read

	// IsSimulated keeps all figures at 0, because the replies of a simulated node must depend only on the seed.
	IsSimulated bool

	system uint64 // the result of System, once it is known
}

// System returns the memory of the machine in bytes, or 0 if that is not known. As in Redis, the size is determined
// only once.
func (m *Memory) System() uint64 {
	if m.IsSimulated {
		return 0
	}
	if m.system == 0 {
		m.system = SystemMemory()
	}
	return m.system
}

// Read updates the figures.
func (m *Memory) Read() {
	if m.IsSimulated {
		return
	}
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	m.Heap = s[0].Value.Uint64()
	m.Held = s[1].Value.Uint64() - s[2].Value.Uint64()
	if m.Resident = residentBytes(); m.Resident == 0 {
		m.Resident = m.Held
	}
	m.Peak = max(m.Peak, m.Heap)
}

// Overhead returns the heap size minus the given size of the data, or 0 if that would be negative.
func (m *Memory) Overhead(data int) int64 { return max(int64(m.Heap)-int64(data), 0) }

// Ratio is a/b, and a if b is 0.
func Ratio[T int | uint64](a T, b uint64) float64 { return float64(a) / float64(max(b, 1)) }
