package keyspace

// Unfinished is an Object on which work may be left for later: a vector set whose vectors wait for links. A Space
// notes the keys of such objects whenever it stores, renames or hands them out for a change, so nobody has to search.
type Unfinished interface {
	Object
	// NeedsWork reports whether work is left. It must be O(1).
	NeedsWork() bool
}

// unfinished is a queue with all keys whose objects need work (K9), and others that have not been looked at since they
// were noted. Its order differs between replicas.
type unfinished struct {
	queue []string
	has   map[string]bool
	kept  int // keys that the last pruning has left
}

// pruneFrom is how many keys the queue takes beyond twice those that were kept, before it is pruned. So it stays short
// at a replica that never asks for them.
const pruneFrom = 64

// noteUnfinished notes the key of an object that may need work now, or after the change that follows.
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

// pruneUnfinished drops the keys that need no work, but for the last one: its change may be yet to come.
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

// HasUnfinished reports whether an object needs work. In a space without Unfinished objects it is one comparison.
func (s *Space) HasUnfinished() bool { return len(s.unfinished.queue) > 0 && s.skipFinished() }

// skipFinished drops keys until the first one needs work, and reports whether one is left.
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

// NextUnfinished returns a record whose object needs work. All such records have their turn before one comes again.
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
