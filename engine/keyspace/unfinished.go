package keyspace

// Unfinished is an Object that can have deferred work, such as a vector set whose new vectors are not linked into its
// graph yet. A Space queues the key whenever such an object is stored, renamed or returned by Mutate, so finding the
// work needs no scan.
type Unfinished interface {
	Object
	// NeedsWork reports whether work is left. It must be O(1).
	NeedsWork() bool
}

// unfinished is a queue that contains every key whose object has deferred work (K9). It may also contain keys without
// work that have not been checked yet. Its order differs between replicas.
type unfinished struct {
	queue []string
	has   map[string]bool
	kept  int // length of the queue after the last pruning
}

// pruneFrom sets when the queue of keys with deferred work is pruned: at more than 2*unfinished.kept + pruneFrom keys.
// Pruning keeps the queue short on a replica that never consumes it.
const pruneFrom = 64

// noteUnfinished queues the key if obj is of a type that can have deferred work. It does not call NeedsWork, because
// the caller may be about to change the object.
func (s *Space) noteUnfinished(key []byte, obj Object) {
	u := &s.unfinished
	if _, may := obj.(Unfinished); !may || u.has[string(key)] {
		return
	}
	u.add(string(key))
	if len(u.queue) > 2*u.kept+pruneFrom {
		s.pruneUnfinished()
	}
}

func (u *unfinished) add(key string) {
	if u.has == nil {
		u.has = map[string]bool{}
	}
	u.queue, u.has[key] = append(u.queue, key), true
}

// pruneUnfinished removes the keys without deferred work from the queue. It always keeps the newest key, because the
// caller may be about to change its object.
func (s *Space) pruneUnfinished() {
	old := s.unfinished.queue
	s.unfinished = unfinished{}
	for i, key := range old {
		if _, needs := s.needsWork(key); needs || i == len(old)-1 {
			s.unfinished.add(key)
		}
	}
	s.unfinished.kept = len(s.unfinished.queue)
}

func (s *Space) needsWork(key string) (Record, bool) {
	r, found := s.Get([]byte(key))
	return r, found && needsWork(r.Object())
}

func needsWork(obj Object) bool {
	u, may := obj.(Unfinished)
	return may && u.NeedsWork()
}

// HasUnfinished reports whether any object has deferred work. In a space without Unfinished objects it costs one
// comparison.
func (s *Space) HasUnfinished() bool { return len(s.unfinished.queue) > 0 && s.skipFinished() }

// skipFinished removes keys without deferred work from the front of the queue, and reports whether a key with work
// remains.
func (s *Space) skipFinished() bool {
	u := &s.unfinished
	for len(u.queue) > 0 {
		if _, needs := s.needsWork(u.queue[0]); needs {
			return true
		}
		delete(u.has, u.queue[0])
		u.queue[0], u.queue = "", u.queue[1:]
	}
	return false
}

// NextUnfinished returns a record whose object has deferred work. Successive calls return such records in round-robin
// order.
func (s *Space) NextUnfinished() (Record, bool) {
	if !s.HasUnfinished() {
		return Record{}, false
	}
	u := &s.unfinished
	key := u.queue[0]
	u.queue = append(u.queue[1:], key)
	return s.needsWork(key)
}

// EachUnfinished calls yield for each record whose object needs work. yield must not change s.
func (s *Space) EachUnfinished(yield func(Record) bool) {
	for _, key := range s.unfinished.queue {
		if r, needs := s.needsWork(key); needs && !yield(r) {
			return
		}
	}
}
