package value

// Find returns the position of the first element that equals s.
func (l *List) Find(s []byte) (ListPosition, bool) { return l.find(want(s)) }

func (w *Workspace) ReadRDB(p []byte, version uint16, stringBytesMax int64) (v Stored, ok bool) {
	return RDBMeter{}.Read(w, p, version, stringBytesMax)
}

// set stores the score of a member and reports whether the member is new.
func (z *bigZset) set(member []byte, score float64) bool {
	old := z.find(member)
	z.put(old, member, score)
	return !old.Found
}
