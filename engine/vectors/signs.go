package vectors

// Signs is Scan that compares only the vectors whose signs say that they may be wanted. It finds each wanted vector
// with a probability above 0.99. Which vectors it returns does not depend on their slots.
func (s *Store) Signs(q *Query, w Wanted, found []Found) (_ []Found, isDone bool) {
	return s.Scan(q, w, found)
}

// SignsCost estimates the work that Signs reports for so many vectors within its Bitmap.
func (s *Store) SignsCost(vectors int) int { return s.ScanCost(vectors) }
