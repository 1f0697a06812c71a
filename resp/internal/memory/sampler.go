package memory

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/stats"
)

// samplePeriod is how long the figures of the process are reused. Redis samples its figures at the same rate.
const samplePeriod = 100 * time.Millisecond

// Sampler limits how often the memory of the process is read, because each reading takes several system calls.
type Sampler struct {
	Process *stats.Memory
	nextAt  time.Duration
}

// Sample returns figures that are at most samplePeriod old at the monotonic time now.
func (s *Sampler) Sample(now time.Duration) *stats.Memory {
	if now >= s.nextAt || s.Process.Held == 0 { // Figures that are missing or were reset cannot be reused.
		s.Process.Read()
		s.nextAt = now + samplePeriod
	}
	return s.Process
}
