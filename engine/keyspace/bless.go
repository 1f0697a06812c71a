package keyspace

// A blessed key is protected from eviction. The flag survives when the value is replaced, and is removed when the key
// is deleted. It is one bit of the record header, so it takes no extra memory.

// Blessed reports whether the key is protected from eviction (see Space.Bless).
func (r Record) Blessed() bool { return r.blessing() != 0 }

// blessing returns 1 if the key is protected from eviction (blessed), and 0 otherwise.
func (r Record) blessing() int { return int(r.b[1]) / (flagBlessed >> 8) }

// Blessed returns the number of keys that are protected from eviction.
func (s *Space) Blessed() int { return s.blessed }

// Bless sets or clears the flag that protects a key from eviction, and updates the key's version. It returns false,
// and changes nothing, if the key is absent or the flag already has the requested value.
func (s *Space) Bless(key []byte, blessed bool, version uint64) bool {
	if !blessed && s.blessed == 0 {
		return false
	}
	hash := s.hashOf(key)
	h, r := s.lookup(hash, key)
	if h == 0 || r.Blessed() == blessed {
		return false
	}
	s.setBlessed(s.restate(hash, h, r, key, r.Encoding(), version, r.deadline()), blessed)
	return true
}

// setBlessed sets or clears a live record's protection from eviction and updates the counters. It writes in place, so
// the record must not be visible to a snapshot.
func (s *Space) setBlessed(r Record, blessed bool) {
	s.count(r, -1)
	s.blessed -= r.blessing()
	r.b[1] &^= flagBlessed >> 8
	if blessed {
		r.b[1] |= flagBlessed >> 8
		s.blessed++
	}
	s.count(r, 1)
}
