package streams

// chunked is a list that grows without copying more than one chunk. A command collects pending entries in such a list,
// because it could not yield while a slice with millions of them grows. The zero value is an empty list.
type chunked[T any] struct {
	full [][]T // the chunks before last, each of chunkLen items
	last []T
}

const chunkLen = 1024

// newChunked returns an empty list with room for capacity items.
func newChunked[T any](capacity int64) chunked[T] { return chunked[T]{last: make([]T, 0, capacity)} }

func (l *chunked[T]) len() int { return len(l.full)*chunkLen + len(l.last) }

func (l *chunked[T]) add(item T) {
	if len(l.last) == chunkLen {
		l.full = append(l.full, l.last)
		l.last = make([]T, 0, chunkLen)
	}
	l.last = append(l.last, item)
}

func (l *chunked[T]) at(i int) T {
	if chunk := i / chunkLen; chunk < len(l.full) {
		return l.full[chunk][i%chunkLen]
	}
	return l.last[i%chunkLen]
}

// all yields the items in the order in which they were added.
func (l *chunked[T]) all(yield func(T) bool) {
	for i := range l.len() {
		if !yield(l.at(i)) {
			return
		}
	}
}
