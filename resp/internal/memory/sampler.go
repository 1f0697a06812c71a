package memory

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/stats"
)

// samplePeriod is how long a measurement of the process's memory is reused. Redis measures at the same rate.
const samplePeriod = 100 * time.Millisecond

// Sampler limits how often the memory of the process is read, because each reading takes several system calls.
type Sampler struct {
	Process *stats.Memory
	nextAt  time.Duration
}

// Sample returns the memory statistics of the process, which are at most samplePeriod old. now is the monotonic time.
func (s *Sampler) Sample(now time.Duration) *stats.Memory {
	if now >= s.nextAt || s.Process.Held == 0 { // Figures that are missing or were reset cannot be reused.
		s.Process.Read()
		s.nextAt = now + samplePeriod
	}
	return s.Process
}
