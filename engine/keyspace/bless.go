package keyspace

// A blessed key has a flag that stays when its value is replaced, and goes with the key. The flag is a bit of the
// record, and takes no memory.

// Blessed reports whether the key is blessed.
func (r Record) Blessed() bool { return r.blessing() != 0 }

// blessing returns 1 for a blessed key, else 0.
func (r Record) blessing() int { return int(r.b[1]) / (flagBlessed >> 8) }

// Blessed returns the number of blessed keys.
func (s *Space) Blessed() int { return s.blessed }

// Bless sets or clears the flag of key, and sets the version. It returns false, and changes nothing, if the key is
// absent or its flag is so already.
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

// setBlessed sets the flag of a live record that no snapshot sees.
func (s *Space) setBlessed(r Record, blessed bool) {
	s.count(r, -1)
	s.blessed -= r.blessing()
	if r.b[1] &^= flagBlessed >> 8; blessed {
		r.b[1] |= flagBlessed >> 8
		s.blessed++
	}
	s.count(r, 1)
}
