package progress

import "sync"

// Meter passes the progress of a node's background goroutine to the event loop, which reports the progress in the log
// and the status instead of a terminal. The zero value has no step. Any goroutine may call the methods.
type Meter struct {
	mu          sync.Mutex
	step        string
	done, total int64
}

// Step returns a function that makes the named step the current one, and records its progress in bytes.
func (m *Meter) Step(name string) (report func(done, total int64)) {
	return func(done, total int64) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.step = name
		m.done, m.total = done, total
	}
}

// End ends the current step.
func (m *Meter) End() { m.Step("")(0, 0) }

// Current returns the name and the progress of the current step. The name is empty if there is no step.
func (m *Meter) Current() (name string, done, total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.step, m.done, m.total
}
