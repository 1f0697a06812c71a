package value

// This file finds and removes the elements of a List that equal a string. Unlike the searches in list_search.go, these
// functions do not report their progress.

func (l *List) find(w wanted) (ListPosition, bool) {
	for i, b := range l.blocks() {
		if pos := b.find(b.head, w); pos >= 0 {
			return ListPosition{i, pos}, true
		}
	}
	return ListPosition{}, false
}

// Remove removes up to count elements that equal s and returns how many it removed.
// If count is negative, it begins at the end; 0 means all.
func (l *List) Remove(s []byte, count int64) (n int) {
	if count < 0 {
		n = l.removeBackward(want(s), uint64(-count))
	} else {
		n = l.removeForward(want(s), uint64(count))
	}
	l.merge()
	l.fitAll()
	l.Shrink()
	return n
}

// removeForward removes up to most elements equal to w, starting at the head, and returns their number. If most is 0,
// it removes all matches.
func (l *List) removeForward(w wanted, most uint64) (n int) {
	p, ok := l.find(w)
	for ok && p.block < len(l.blocks()) {
		if !w.is(l.Get(p)) {
			if p, ok = l.next(p); ok {
				continue
			}
			return n
		}
		p = l.remove(p)
		n++
		if uint64(n) == most {
			return n
		}
	}
	return n
}

// removeBackward removes up to most elements equal to w, starting at the tail, and returns their number.
func (l *List) removeBackward(w wanted, most uint64) (n int) {
	at := l.Len() - 1
	p := l.Seek(at)
	for {
		hit := w.is(l.Get(p))
		if hit {
			l.remove(p)
			n++
		}
		at--
		if at < 0 || hit && uint64(n) == most {
			return n
		}
		if hit {
			// The removal may have copied or dropped the block, which invalidates p.
			p = l.Seek(at)
		} else {
			p, _ = l.prev(p)
		}
	}
}

// FindOptions holds the options of the LPOS command.
type FindOptions struct {
	Backward bool   // begin at the end
	Skip     uint64 // how many matches to leave out
	Count    uint64 // maximum number of matches to return, or 0 for all
	Limit    uint64 // maximum number of elements to compare, or 0 for all
}
