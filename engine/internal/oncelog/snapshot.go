package oncelog

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// Snapshot is the content of a Log at one moment.
type Snapshot struct {
	queue
	log  *Log
	gone int // gone is the value of Log.gone when the snapshot was taken.
}

// Snapshot returns an immutable view of the Log's current records, without copying the records.
func (l *Log) Snapshot() *Snapshot {
	s := &Snapshot{queue: l.queue, log: l, gone: l.gone}
	s.chunks = slices.Clone(l.chunks)
	s.replaced = maps.Clone(l.replaced)
	return s
}

// Retained returns about how many bytes stay in use only because of the snapshot. Only the Log's goroutine may call it.
func (s *Snapshot) Retained() int { return min(s.log.gone-s.gone, s.memory()) }

// Sorted calls f for the records in the order of their keys, until f returns false.
func (s *Snapshot) Sorted(f func(Record) bool) {
	type call struct {
		number uint64
		at     position
	}
	var sessions []Session
	calls := map[Session][]call{} // the calls of a session are nearly sorted, which makes the sort quick
	s.each(func(p position, r Record) {
		id := r.Session()
		before := calls[id]
		if before == nil {
			sessions = append(sessions, id)
		}
		calls[id] = append(before, call{r.Number(), p})
	})
	slices.SortFunc(sessions, func(a, b Session) int { return bytes.Compare(a[:], b[:]) })
	for _, id := range sessions {
		slices.SortFunc(calls[id], func(a, b call) int { return cmp.Compare(a.number, b.number) })
		for _, c := range calls[id] {
			if !f(s.at(c.at)) {
				return
			}
		}
	}
}
